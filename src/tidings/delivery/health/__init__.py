"""Reports on a channel's providers: their state, their diagnosis and their remaining allowances."""
