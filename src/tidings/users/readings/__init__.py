"""Decides what the cells of a spreadsheet mean, for imports, filters and templates."""
