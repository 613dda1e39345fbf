"""Results: deliveries, bounces, complaints and more, by template, sender and other fields."""
