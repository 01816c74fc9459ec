"""Finds the options of an object's first query that another query can apply again.

SQLAlchemy has no public way to inspect an option, so this reads private attributes.
"""

from __future__ import annotations

from collections.abc import Callable, Hashable
from typing import Any, NamedTuple

from sqlalchemy import Over, ScalarSelect
from sqlalchemy.orm import InstanceState, Load, Mapper, RelationshipProperty
from sqlalchemy.sql.functions import count

_JOINED = (("lazy", "joined"),)


class LoadOptions(NamedTuple):
    # Options such as `with_loader_criteria`, which apply wherever their class occurs.
    criteria: list[Any]
    # Options such as `selectinload`, which apply to a path from the first query's class.
    loaders: list[Load]
    # The path by which that query reached the object, or `None` if that makes no difference.
    path: Any
    # Whether no option was left out that may have applied to the object.
    is_complete: bool

    def key(self) -> Hashable:
        """Return a value that is equal for objects that were loaded alike."""
        options = tuple(_key_of(option) for option in [*self.criteria, *self.loaders])
        return options, None if self.path is None else self.path.path, self.is_complete


def options_of(state: InstanceState[Any], can_query: Callable[[Mapper[Any]], bool]) -> LoadOptions:
    """Return the options that are valid in a query for the object's class and primary key."""
    steps: Any = state.load_path.path
    is_nested = len(steps) > 1
    is_aliased = any(step.is_aliased_class for step in steps)
    classes: set[object] = set(state.mapper.iterate_to_root())

    criteria: list[Any] = []
    loaders: list[Load] = []
    is_complete = True
    for option in state.load_options:
        if _lacks_a_value(option):
            is_complete = False
        elif not isinstance(option, Load):
            criteria.append(option)
        elif is_aliased or not _stands_alone(option, can_query):
            is_complete = False
        elif is_nested or option.path[0] in classes:
            loaders.append(option)

    path = state.load_path.parent if loaders and is_nested else None
    return LoadOptions(criteria, loaders, path, is_complete)


def is_from_own_join(
    owner: InstanceState[Any], relationship: RelationshipProperty[Any], target: InstanceState[Any]
) -> bool:
    """Return whether `contains_eager` has loaded `target`. SQLAlchemy does not keep that option."""
    is_from_same_row = target.runid == owner.runid and relationship in target.load_path.path[-2:]
    if not is_from_same_row or relationship.lazy in ("joined", False):
        return False

    loaders = [option for option in owner.load_options if isinstance(option, Load)]
    return not any(part.strategy == _JOINED for loader in loaders for part in loader.context)


def has_another_filter(owner: InstanceState[Any], target: InstanceState[Any]) -> bool:
    """Return whether the query that loaded `target` had a filter that the owner's query lacked."""
    return not _filters_of(target) <= _filters_of(owner)


def _filters_of(state: InstanceState[Any]) -> set[Hashable]:
    def is_filter(option: object) -> bool:
        if not isinstance(option, Load):
            return True
        return any(part._extra_criteria for part in option.context)

    return {_key_of(option) for option in state.load_options if is_filter(option)}


def _stands_alone(loader: Load, can_query: Callable[[Mapper[Any]], bool]) -> bool:
    """Return whether `loader` means the same without the joins and other rows of its query."""
    parts: Any = loader.context
    for part in parts:
        mappers = [step for step in part.path.path if isinstance(step, Mapper)]
        if not part.propagate_to_loaders or not all(can_query(mapper) for mapper in mappers):
            return False

        tables: set[object] = {table for mapper in mappers for table in mapper.tables}
        tables |= {it.secondary for it in part.path.path if isinstance(it, RelationshipProperty)}
        for expression in part._extra_criteria:
            if not tables.issuperset(expression._from_objects) or _spans_rows(expression):
                return False
    return True


def _spans_rows(expression: Any) -> bool:  # noqa: ANN401
    if isinstance(expression, ScalarSelect):
        return False
    return isinstance(expression, (Over, count)) or any(map(_spans_rows, expression.get_children()))


def _lacks_a_value(option: object) -> bool:
    """SQLAlchemy does not keep the parameters that were passed to `execute`."""
    cache_key = _cache_key(option)
    return cache_key is not None and any(it.required for it in cache_key.bindparams)


def _key_of(option: object) -> Hashable:
    cache_key = _cache_key(option)
    if cache_key is None:
        return id(option)
    return cache_key.key, tuple(_hashable(it.effective_value) for it in cache_key.bindparams)


def _cache_key(option: Any) -> Any:  # noqa: ANN401
    """It has the option's structure, and apart from that its values."""
    return option._generate_cache_key() if option._is_has_cache_key else None


def _hashable(value: object) -> Hashable:
    if isinstance(value, (list, tuple)):
        return tuple(_hashable(each) for each in value)
    return (type(value), value) if isinstance(value, Hashable) else id(value)
