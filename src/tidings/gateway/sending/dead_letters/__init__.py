"""Dead letters: messages that failed permanently, which can be searched, fixed and replayed."""
