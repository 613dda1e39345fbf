"""An SMS gateway without a standard, as many companies and countries have their own."""
