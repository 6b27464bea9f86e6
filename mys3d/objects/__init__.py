"""The only place that writes and reads objects.        Floor: objects. Called by: operations, admin, duties, backup."""
