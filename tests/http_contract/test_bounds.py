"""Every text, list and object in a request has a limit in its type, or is a known exception."""

from importlib import import_module
from inspect import get_annotations
from re import _parser as patterns

from msgspec import inspect

from tidings.gateway.front.schema.documents import SERVICES
from tidings.kit.http.lazy_routes import prepared_routes

LONGEST_PATTERN = 10_000
KNOWN = {
    *("?action", "?address", "?audience", "?before", "?category", "?column", "?cursor", "?email"),
    *("?phone_country", "?prefix", "?reason", "?sheet", "?subject", "?topic", "?value"),
    *("NotificationFields.variables", "NewRepeat.variables", "DeadLetterPatch.variables"),
    *("RenderRequest.variables", "TestRequest.variables", "TemplateContent.sample", "TemplateContent.schema"),
    *("NewVersion.sample", "NewVersion.schema"),
    *("NewUser.attributes", "UserPatch.attributes", "Recipient.attributes"),
    *("InboxContent.data", "InlineInbox.data", "PushContent.data", "InlinePush.data"),
    *("EmailOptions.headers", "NewAttachment.content", "NewBatch.notifications"),
    *("NewAudience.filter", "FilterQuery.filter", "QuietHours.channels"),
    *("NewBroadcastDraft.values", "BroadcastPreview.variables"),
    *("ContactQuery.user_ids", "SubjectSearch.cursor"),
}
"""The fields and query parameters without a limit in their type: code checks them, or they harm nothing."""


def unbounded(kind, name, seen):
    """The fields in a type that can have any length. Items, keys and values count as their field."""
    match kind:
        case inspect.Metadata() if "longest" not in (kind.extra or {}):
            yield from unbounded(kind.type, name, seen)
        case inspect.UnionType():
            for one in kind.types:
                yield from unbounded(one, name, seen)
        case inspect.StructType() if kind.cls not in seen:
            for field in kind.fields:
                yield from unbounded(
                    field.type, f"{_owner(kind.cls, field)}.{field.encode_name}", seen | {kind.cls}
                )
        case inspect.StrType() | inspect.BytesType() | inspect.CollectionType() | inspect.DictType():
            if kind.max_length is None and not is_short(getattr(kind, "pattern", None)):
                yield name
            for part in ("item_type", "key_type", "value_type"):
                yield from unbounded(getattr(kind, part, None), name, seen)
        case inspect.AnyType() | inspect.RawType():
            yield name


def is_short(pattern):
    """Whether a pattern describes a whole text, and only matches short ones."""
    if pattern is None:
        return False
    return pattern[0] + pattern[-1] == "^$" and patterns.parse(pattern).getwidth()[1] <= LONGEST_PATTERN


def described_operations():
    for service in ("gateway", *SERVICES):
        for route in prepared_routes(import_module(f"tidings.{service}.routes").API.built.app):
            for handler, parameters in route.route_handler_map.values():
                if handler.resolve_include_in_schema():
                    yield handler, parameters


def _owner(struct, field):
    """The name of the class that declares a field first."""
    return next(one.__name__ for one in reversed(struct.__mro__) if field.name in get_annotations(one))


def fields_without_limit():
    """Such fields in the bodies and the query parameters of all operations."""
    for handler, parameters in described_operations():
        names = {one.field_name: f"?{one.field_alias}" for one in parameters.expected_query_params}
        for takes in (handler, *handler.resolve_dependencies().values()):
            for field in inspect.type_info(takes.signature_model).fields:
                if field.name in names:
                    yield from unbounded(field.type, names[field.name], frozenset())
        if body := handler.parsed_fn_signature.parameters.get("data"):
            yield from unbounded(inspect.type_info(body.annotation), handler.handler_name, frozenset())


def test_every_field_has_a_limit():
    """A new text, list or object in a request needs `max_length`, `longest` or a pattern that limits it."""
    assert set(fields_without_limit()) == KNOWN
