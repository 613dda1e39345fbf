"""Gives one user access to a path, with an entry in its access control list (ACL, see `man 5 acl`).

Many systems lack `setfacl`, so this writes the extended attribute in which Linux stores the list.
"""

import errno
import os
import struct
import sys
from pathlib import Path

_ATTRIBUTE = "system.posix_acl_access"
_VERSION = struct.pack("<I", 2)
_ENTRY = struct.Struct("<HHI")
"""A tag, the permissions, and the id of a user or group."""

_NO_ID = 0xFFFFFFFF
_USER_TAG = 0x02
_GROUP_TAG = 0x08
_OWNER = (0x01, _NO_ID)
_OWNING_GROUP = (0x04, _NO_ID)
_MASK = (0x10, _NO_ID)
_OTHERS = (0x20, _NO_ID)

_Acl = dict[tuple[int, int], int]
"""Permissions by tag and id."""


def grant_access(path: Path, wanted: int, *, uid: int, gid: int) -> bool:
    """Give permissions, such as `os.X_OK`, to a user whose only group is `gid`. No other user gains any.

    Returns False if the user already has them, and changes nothing then.

    Raises:
        OSError: the list cannot be changed, for example because the file system has no ACLs.
    """
    status = path.stat()
    acl = _read_acl(path) or _convert_mode(status.st_mode)
    present = _find_permissions(acl, status, uid=uid, gid=gid)
    if present & wanted == wanted:
        return False
    mask = acl.get(_MASK, acl[_OWNING_GROUP])
    granted = present | wanted
    # The mask limits all groups and named users. A wider mask must not give them what it has withheld.
    unmasked = granted & ~mask
    for entry in acl.keys() - {_OWNER, _OTHERS}:
        acl[entry] &= ~unmasked
    acl[_MASK] = mask | granted
    acl[_USER_TAG, uid] = granted
    _write_acl(path, acl)
    return True


def _find_permissions(acl: _Acl, status: os.stat_result, *, uid: int, gid: int) -> int:
    if uid == status.st_uid:
        return acl[_OWNER]
    mask = acl.get(_MASK, acl[_OWNING_GROUP])
    entries = [(_USER_TAG, uid), (_GROUP_TAG, gid)] if mask else []  # Linux skips them if the mask is empty
    if gid == status.st_gid:
        entries.append(_OWNING_GROUP)
    return next((acl[entry] & mask for entry in entries if entry in acl), acl[_OTHERS])


def _convert_mode(mode: int) -> _Acl:
    return {_OWNER: (mode >> 6) & 0o7, _OWNING_GROUP: (mode >> 3) & 0o7, _OTHERS: mode & 0o7}


def _read_acl(path: Path) -> _Acl | None:
    if sys.platform != "linux":
        return None
    try:
        entries = os.getxattr(path, _ATTRIBUTE).removeprefix(_VERSION)
    except OSError as error:
        if error.errno in {errno.ENODATA, errno.ENOTSUP}:
            return None
        raise
    return {(tag, number): permissions for tag, permissions, number in _ENTRY.iter_unpack(entries)}


def _write_acl(path: Path, acl: _Acl) -> None:
    if sys.platform != "linux":
        raise OSError(errno.ENOTSUP, os.strerror(errno.ENOTSUP))
    entries = (_ENTRY.pack(tag, permissions, number) for (tag, number), permissions in sorted(acl.items()))
    os.setxattr(path, _ATTRIBUTE, _VERSION + b"".join(entries))
