"""What all pages share: the visitor, forms, languages and rendering."""
