"""Reloads the objects of SQLAlchemy's `AsyncSession`, which cannot load them on access."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Hashable, Iterable, Sequence
from typing import Any, NamedTuple

from sqlalchemy import inspect, tuple_
from sqlalchemy.orm import InstanceState, Mapper, Query, Session, joinedload, undefer

from .sqlalchemy_gone import restore
from .sqlalchemy_options import LoadOptions, has_another_filter, is_from_own_join, options_of

# Drivers and servers accept 32,766 parameters in a statement, or more.
_MAX_PARAMETERS = 10_000

# These relationships are queries, and hold no objects.
_NEVER_LOADED = ("dynamic", "write_only")

_QUERY_EXPRESSION = ("query_expression", True)

_CanQuery = Callable[[Mapper[Any]], bool]


class LoadedObjects:
    """What a session has loaded. Create it before the first transaction, which may expire that."""

    def __init__(self, session: Session) -> None:
        self._objects = _objects_of(session)

    def reload(self, session: Session, *, on_every_bind: bool = False) -> None:
        """Load the columns by class, and the rest by class and by the options that loaded it."""

        def can_query(mapper: Mapper[Any]) -> bool:
            return on_every_bind or _is_fenced(session, mapper)

        # The session's hooks may have loaded more since.
        known = {state: self._objects.get(state, it) for state, it in _objects_of(session).items()}
        objects = [each for each in known.values() if can_query(each.state.mapper)]
        deferred = {column for each in objects for column in _deferred_columns(each)}

        for each in objects:
            session.expire(each.instance)
        _load_columns(session, objects, deferred)

        uncertain = []
        for group in _groups([each for each in objects if not each.state.expired], can_query):
            uncertain += _load_group(session, group, can_query)

        arrivals = [each for state, each in _objects_of(session).items() if state not in known]
        _load_columns(session, [it for it in arrivals if _lacks_columns(it, deferred)], deferred)

        # These come last, because any query may fill in what is missing.
        for each, key in uncertain:
            if _has_grown(each, key):
                session.expire(each.instance, [key])
        for each in objects:
            if each.state.expired:
                restore(session, each.state, each.values, each.targets)


class _Loaded(NamedTuple):
    # The reference keeps the object in the session.
    instance: object
    state: InstanceState[Any]
    values: dict[str, object]
    # The objects in each loaded relationship.
    targets: dict[str, list[object]]


class _Group(NamedTuple):
    """Objects that were loaded alike."""

    mapper: Mapper[Any]
    options: LoadOptions
    members: list[_Loaded]


def _objects_of(session: Session) -> dict[InstanceState[Any], _Loaded]:
    objects = {}
    for instance in session.identity_map.values():
        state: Any = inspect(instance)
        targets = {
            relationship.key: _targets(state, relationship.key)
            for relationship in state.mapper.relationships
            if relationship.key in state.dict and relationship.lazy not in _NEVER_LOADED
        }
        objects[state] = _Loaded(instance, state, dict(state.dict), targets)
    return objects


def _targets(state: InstanceState[Any], key: str) -> list[object]:
    """Return the related objects, without loading any."""
    return [target for target in state.attrs[key].history.non_deleted() if target is not None]


def _is_fenced(session: Session, mapper: Mapper[Any]) -> bool:
    """A class with a bind of its own is not, and the block cannot query it."""
    return session.get_bind(mapper) is session.get_bind()


def _deferred_columns(loaded: _Loaded) -> list[object]:
    columns = loaded.state.mapper.column_attrs
    return [it for it in columns if it.deferred and it.key in loaded.values]


def _lacks_columns(loaded: _Loaded, deferred: set[object]) -> bool:
    missing = [it for it in loaded.state.mapper.column_attrs if it.key not in loaded.values]
    columns = [it for it in missing if _QUERY_EXPRESSION not in it.strategy_key]
    return any(not it.deferred or it in deferred for it in columns)


def _load_columns(session: Session, objects: Iterable[_Loaded], deferred: set[object]) -> None:
    """Load the ordinary columns, and those of `deferred`."""
    by_class = defaultdict(list)
    for each in objects:
        by_class[each.state.mapper].append(each)

    for mapper, members in by_class.items():
        keys = [it.key for it in mapper.column_attrs if it in deferred]
        options = [undefer(getattr(mapper.class_, key)) for key in keys]
        _load(session.query(mapper).enable_eagerloads(False).options(*options), members)


def _optional_keys(loaded: _Loaded) -> list[str]:
    """Return the loaded attributes whose values depend on a query's options."""
    columns = [it for it in loaded.state.mapper.column_attrs if it.key in loaded.values]
    return [*loaded.targets, *(it.key for it in columns if _QUERY_EXPRESSION in it.strategy_key)]


def _groups(objects: Iterable[_Loaded], can_query: _CanQuery) -> Iterable[_Group]:
    groups: dict[Hashable, _Group] = {}
    for each in objects:
        if _optional_keys(each):
            mapper, options = each.state.mapper, options_of(each.state, can_query)
            group = groups.setdefault((mapper, options.key()), _Group(mapper, options, []))
            group.members.append(each)
    return groups.values()


def _load_group(session: Session, group: _Group, can_query: _CanQuery) -> list[tuple[_Loaded, str]]:
    """Load relationships and expressions. Return the relationships that may have lost a filter."""
    mapper, options, members = group
    # The query of another group may have loaded them, with its own options.
    for each in members:
        session.expire(each.instance, _optional_keys(each))

    query = session.query(mapper).options(*options.criteria)
    repeated: Any = query.options(*options.loaders)
    _load(repeated if options.path is None else repeated._with_current_path(options.path), members)

    relationships = [(each, key) for each in members for key in each.targets]
    uncertain = [(each, key) for each, key in relationships if not _is_exact(each, key, options)]

    for relationship in mapper.relationships:
        key = relationship.key
        missing = [each for each in members if key in each.targets and key not in each.state.dict]
        if missing and can_query(relationship.mapper):
            _load(query.options(joinedload(getattr(mapper.class_, key))), missing)
    return uncertain


def _is_exact(loaded: _Loaded, key: str, options: LoadOptions) -> bool:
    """Return whether `options` load a relationship as it was first loaded."""
    if not options.is_complete:
        return False

    owner = loaded.state
    targets: list[Any] = [inspect(target) for target in loaded.targets[key]]
    was_loaded_later = key not in owner.dict
    if was_loaded_later:
        return not any(has_another_filter(owner, target) for target in targets)

    relationship = owner.mapper.relationships[key]
    return not any(is_from_own_join(owner, relationship, target) for target in targets)


def _has_grown(loaded: _Loaded, key: str) -> bool:
    earlier = {id(target) for target in loaded.targets[key]}
    return any(id(target) not in earlier for target in _targets(loaded.state, key))


def _load(query: Query[Any], objects: Sequence[_Loaded]) -> None:
    """Query the rows of `objects`, which have one class. That fills in their missing attributes."""
    columns = objects[0].state.mapper.primary_key
    is_composite = len(columns) > 1
    key = tuple_(*columns) if is_composite else columns[0]
    identities: list[Any] = [each.state.identity for each in objects]
    values = identities if is_composite else [value for (value,) in identities]

    size = _MAX_PARAMETERS // len(columns)
    for start in range(0, len(values), size):
        query.filter(key.in_(values[start : start + size])).all()
