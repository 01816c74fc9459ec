"""Keeps an object of an `AsyncSession` readable after its row was deleted or filtered out."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any
from weakref import WeakSet

from sqlalchemy import event, inspect
from sqlalchemy.orm import InstanceState, Session
from sqlalchemy.orm.attributes import set_committed_value
from sqlalchemy.orm.exc import StaleDataError

_restored: WeakSet[InstanceState[Any]] = WeakSet()


def restore(
    session: Session,
    state: InstanceState[Any],
    values: Mapping[str, object],
    targets: Mapping[str, list[object]],
) -> None:
    """Put the old values and related objects back. It stays expired, so that `get` notices."""
    mapper = state.mapper
    for key, related in targets.items():
        value = related if mapper.relationships[key].uselist else next(iter(related), None)
        set_committed_value(state.obj(), key, value)
    state.expired = True

    for key, value in values.items():
        if key in mapper.attrs and key not in mapper.relationships:
            state.dict[key] = value
    state.dict.update(zip(_key_attributes(state), state.identity or ()))

    _restored.add(state)
    if not event.contains(session, "before_flush", _refuse_changes):
        event.listen(session, "before_flush", _refuse_changes)


def _refuse_changes(session: Session, *_: object) -> None:
    """The update of a row that is only filtered out would succeed, and rest on the old values."""
    for instance in session.dirty:
        state: Any = inspect(instance)
        if _has_old_values(state) and session.is_modified(instance, include_collections=False):
            raise StaleDataError(
                f"this {state.class_.__name__} cannot be changed, because its row was deleted or "
                "filtered out when a fenced block began: if the row exists, refresh it first"
            )


def _has_old_values(state: InstanceState[Any]) -> bool:
    """After a refresh the key is not expired, and after another expiry it has no value."""
    if state not in _restored:
        return False
    key = _key_attributes(state)[0]
    return key in state.expired_attributes and key in state.dict


def _key_attributes(state: InstanceState[Any]) -> list[str]:
    return [state.mapper.get_property_by_column(it).key for it in state.mapper.primary_key]
