"""Watch the cluster: usage, charts, forecasts, warnings and alerts."""
