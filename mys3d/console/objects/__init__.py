"""Pages that browse, show and change objects."""
