"""The JSON Schemas of templates, and the validation of variables against them."""
