"""Passes errors from the process that raised them to the process that made the call."""

import io
import pickle
from inspect import isfunction
from typing import Any


class CallFailed(Exception):
    """A call raised an error that only its own process can read. The message contains its type and text."""


def pickled_failure(error: BaseException) -> bytes:
    """Pickle a call's error for the parent process. An error that pickle cannot pass becomes `CallFailed`."""
    return _try_pickle_error(error) or _pickle_response((False, _as_call_failed(error)))


def _try_pickle_error(error: BaseException) -> bytes | None:
    if not isinstance(error, Exception):
        return None  # native code raises such errors when it panics, and they would end the caller
    try:
        response = _pickle_response((False, error))
        pickle.loads(response)  # noqa: S301 - written here
    except Exception:  # noqa: BLE001 - what an error holds may raise anything when it is pickled
        return None
    return response


def _as_call_failed(error: BaseException) -> CallFailed:
    failure = CallFailed(f"{type(error).__name__}: {error}")
    for note in getattr(error, "__notes__", ()):
        failure.add_note(note)
    return failure


class _Pickler(pickle.Pickler):
    """Pickles errors without calling their own `__init__`, whose arguments are not in `args`."""

    def reducer_override(self, value: Any) -> Any:  # noqa: ANN401 - pickle's own interface
        kind = type(value)
        if not (isinstance(value, Exception) and isfunction(kind.__init__)) or isfunction(kind.__reduce__):
            return NotImplemented
        reduced: Any = value.__reduce__()
        _, args, *state = reduced
        return _restore_exception, (kind, args), *state


def _pickle_response(response: tuple[bool, Exception]) -> bytes:
    written = io.BytesIO()
    _Pickler(written).dump(response)
    return written.getvalue()


def _restore_exception(kind: type[Exception], args: tuple[object, ...]) -> Exception:
    native: Any = next(base for base in kind.__mro__ if base.__module__ == "builtins")
    error: Exception = native.__new__(kind, *args)
    native.__init__(error, *args)
    return error
