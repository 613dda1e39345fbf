"""The scenes, one in each file, with the texts that the terminal shows."""
