"""Files: their durability, permissions and formats."""
