"""What mys3d says to people."""
