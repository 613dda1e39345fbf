"""The template engine: minijinja with limits, additional filters and type coercion."""
