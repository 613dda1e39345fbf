"""Returns the memory of large bodies to the system. Glibc would keep it, and other processes need it too."""

import ctypes
import gc

_LARGE_BYTES = 1024 * 1024
_M_TRIM_THRESHOLD = -1
_M_MMAP_THRESHOLD = -3
_LIBC = ctypes.CDLL(None)


def keep_large_blocks_apart() -> None:
    """By default, glibc moves blocks of up to 32 MiB to its heap, where they leave holes (`man mallopt`)."""
    if hasattr(_LIBC, "mallopt"):
        _LIBC.mallopt(_M_MMAP_THRESHOLD, _LARGE_BYTES)
        _LIBC.mallopt(_M_TRIM_THRESHOLD, 4 * _LARGE_BYTES)


def return_free_memory() -> None:
    """Collect all garbage, and return the holes that the parts of a body have left in the heap."""
    gc.collect()
    if hasattr(_LIBC, "malloc_trim"):
        _LIBC.malloc_trim(0)
