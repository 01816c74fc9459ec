"""Reloads the objects of SQLAlchemy's `AsyncSession`, which cannot load them on access."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Sequence
from typing import Any, NamedTuple

from sqlalchemy import inspect, select, tuple_
from sqlalchemy.orm import InstanceState, Mapper, RelationshipProperty, Session, joinedload, undefer
from sqlalchemy.orm.interfaces import ORMOption

# Drivers and servers accept 32,766 parameters in a statement, or more.
_MAX_PARAMETERS = 10_000

# These relationships are queries, and hold no objects.
_NEVER_LOADED = ("dynamic", "write_only")


_States = list[InstanceState[Any]]


class _Loaded(NamedTuple):
    # The reference keeps the object in the session.
    instance: object
    state: InstanceState[Any]
    attributes: frozenset[str]


class LoadedObjects:
    """What a session has loaded. Create it before the first transaction, which may expire that."""

    def __init__(self, session: Session) -> None:
        self._objects = _objects_of(session)

        # The attributes that all the targets of each relationship have.
        self._of_targets: dict[RelationshipProperty[Any], frozenset[str]] = {}
        for relationship, owners in _by_relationship(self._objects.values()).items():
            if targets := _targets(relationship, owners):
                loaded = [frozenset(target.dict) for target in targets]
                self._of_targets[relationship] = frozenset.intersection(*loaded)

    def reload(self, session: Session) -> None:
        """Load it again, with one query for each class and for each loaded relationship."""
        # The session's hooks may have loaded more since.
        by_class: defaultdict[Mapper[Any], list[_Loaded]] = defaultdict(list)
        for state, present in _objects_of(session).items():
            by_class[state.mapper].append(self._objects.get(state, present))

        classes = {it: members for it, members in by_class.items() if _is_fenced(session, it)}
        objects = [each for members in classes.values() for each in members]

        for each in objects:
            session.expire(each.instance)
        for mapper, members in classes.items():
            _load_columns(session, mapper, members)
        self._load_relationships(session, [each for each in objects if not each.state.expired])

    def _load_relationships(self, session: Session, objects: list[_Loaded]) -> None:
        """A new target gets the relationships that the earlier targets had."""
        seen = {each.state for each in objects}
        while objects:
            arrivals = []
            for relationship, owners in _by_relationship(objects).items():
                _load_relationship(session, relationship, owners)

                attributes = self._of_targets.get(relationship, frozenset())
                new = _targets(relationship, owners) - seen
                arrivals += [_Loaded(state.obj(), state, attributes) for state in new]
                seen |= new
            objects = arrivals


def _objects_of(session: Session) -> dict[InstanceState[Any], _Loaded]:
    objects = {}
    for instance in session.identity_map.values():
        state: Any = inspect(instance)
        objects[state] = _Loaded(instance, state, frozenset(state.dict))
    return objects


def _is_fenced(session: Session, mapper: Mapper[Any]) -> bool:
    """A class with a bind of its own is not, and the block cannot query it."""
    return session.get_bind(mapper) is session.get_bind()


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
        gone.state.dict[mapper.get_property_by_column(column).key] = value


def _by_relationship(objects: Iterable[_Loaded]) -> dict[RelationshipProperty[Any], _States]:
    """Return the objects that have, or are to have, each relationship loaded."""
    owners = defaultdict(list)
    for each in objects:
        for relationship in each.state.mapper.relationships:
            if relationship.key in each.attributes and relationship.lazy not in _NEVER_LOADED:
                owners[relationship].append(each.state)
    return owners


def _targets(relationship: RelationshipProperty[Any], owners: _States) -> set[InstanceState[Any]]:
    """Return the related objects, without loading any."""
    histories = [owner.attrs[relationship.key].history for owner in owners]
    targets: list[Any] = [target for history in histories for target in history.non_deleted()]
    return {inspect(target) for target in targets if target is not None}


def _load_relationship(
    session: Session, relationship: RelationshipProperty[Any], owners: _States
) -> None:
    if not _is_fenced(session, relationship.mapper):
        return

    mapper, key = relationship.parent, relationship.key
    # The mapping may have made an earlier query load it.
    missing = [owner for owner in owners if key not in owner.dict]
    _load(session, mapper, missing, [joinedload(getattr(mapper.class_, key))])


def _load(
    session: Session,
    mapper: Mapper[Any],
    states: _States,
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
