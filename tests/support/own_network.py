"""A separate network for a test, in which every port is free."""

import ctypes
import fcntl
import socket
import struct
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

_CLONE_NEWNET = 0x40000000  # unshare(2)
_SIOCSIFFLAGS, _IFF_UP = 0x8914, 1  # netdevice(7)


def in_own_network[T](work: Callable[[], T]) -> T:
    """Run `work` in a thread with its own loopback interface, which its child processes share.

    This needs root.
    """
    with ThreadPoolExecutor(max_workers=1, initializer=_leave_network) as alone:
        return alone.submit(work).result()


def _leave_network() -> None:
    if ctypes.CDLL(None, use_errno=True).unshare(_CLONE_NEWNET) != 0:
        raise OSError(ctypes.get_errno(), "no network of its own can be had")
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as any_socket:
        fcntl.ioctl(any_socket, _SIOCSIFFLAGS, struct.pack("16sH14x", b"lo", _IFF_UP))
