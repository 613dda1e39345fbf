"""The worst shapes of input for each parser, for `benchmarks/growth.py`.

Each module has `SHAPES`, a dict from a shape's name to a function. That function gets a scale, 1 or 4, builds
an input of so many times the size, and returns a call without arguments that reads it. At scale 4, the input
is still within the limits, and at scale 1 the call takes at least about 5 ms.
"""
