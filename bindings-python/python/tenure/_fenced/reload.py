"""Reloads the objects of SQLAlchemy's `AsyncSession`, which cannot load them on access."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Sequence
from typing import Any, NamedTuple

from sqlalchemy import inspect, select, tuple_
from sqlalchemy.orm import InstanceState, Mapper, Session, joinedload, undefer
from sqlalchemy.orm.attributes import set_committed_value
from sqlalchemy.orm.interfaces import ORMOption

# Drivers and servers accept 32,766 parameters in a statement, or more.
_MAX_PARAMETERS = 10_000

# These relationships are queries, and hold no objects.
_NEVER_LOADED = ("dynamic", "write_only")


class _Loaded(NamedTuple):
    # The reference keeps the object in the session.
    instance: object
    state: InstanceState[Any]
    attributes: frozenset[str]


class LoadedObjects:
    """What a session has loaded. Create it before the first transaction, which may expire that."""

    def __init__(self, session: Session) -> None:
        self._objects = _objects_of(session)

    def reload(self, session: Session) -> None:
        """Load it again, with one query for each class and for each loaded relationship."""
        # The session's hooks may have loaded more since.
        by_class: defaultdict[Mapper[Any], list[_Loaded]] = defaultdict(list)
        for state, present in _objects_of(session).items():
            by_class[state.mapper].append(self._objects.get(state, present))

        # A class with a bind of its own is not fenced, and the block cannot query it.
        bind = session.get_bind()
        classes = {it: objects for it, objects in by_class.items() if session.get_bind(it) is bind}

        for objects in classes.values():
            for each in objects:
                session.expire(each.instance)
        for mapper, objects in classes.items():
            _load_columns(session, mapper, objects)
        for mapper, objects in classes.items():
            _load_relationships(session, mapper, objects)


def _objects_of(session: Session) -> dict[InstanceState[Any], _Loaded]:
    objects = {}
    for instance in session.identity_map.values():
        state: Any = inspect(instance)
        objects[state] = _Loaded(instance, state, frozenset(state.dict))
    return objects


def _load_columns(session: Session, mapper: Mapper[Any], objects: Sequence[_Loaded]) -> None:
    loaded = frozenset().union(*(each.attributes for each in objects))
    deferred = [it for it in mapper.column_attrs if it.deferred and it.key in loaded]
    options = [undefer(getattr(mapper.class_, it.key)) for it in deferred]
    _load(session, mapper, [each.state for each in objects], options)

    for each in objects:
        if each.state.expired:
            _restore_identity(each)


def _restore_identity(gone: _Loaded) -> None:
    """An object whose row is gone stays expired, so that `get` notices. Its key is still true."""
    mapper = gone.state.mapper
    for column, value in zip(mapper.primary_key, gone.state.identity or ()):
        set_committed_value(gone.instance, mapper.get_property_by_column(column).key, value)


def _load_relationships(session: Session, mapper: Mapper[Any], objects: Sequence[_Loaded]) -> None:
    present = [each for each in objects if not each.state.expired]
    for key, relationship in mapper.relationships.items():
        if relationship.lazy in _NEVER_LOADED:
            continue
        owners = [it.state for it in present if key in it.attributes and key not in it.state.dict]
        if owners:
            _load(session, mapper, owners, [joinedload(getattr(mapper.class_, key))])


def _load(
    session: Session,
    mapper: Mapper[Any],
    states: Sequence[InstanceState[Any]],
    options: Iterable[ORMOption],
) -> None:
    """Query the rows of `states`, which fills in their missing attributes."""
    columns = mapper.primary_key
    is_composite = len(columns) > 1
    key = tuple_(*columns) if is_composite else columns[0]
    identities: list[Any] = [state.identity for state in states]
    values = identities if is_composite else [value for (value,) in identities]

    size = _MAX_PARAMETERS // len(columns)
    for start in range(0, len(values), size):
        statement = select(mapper).where(key.in_(values[start : start + size])).options(*options)
        # The class may define equality, or have no hash.
        session.scalars(statement).unique(id).all()
