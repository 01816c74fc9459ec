"""Where Django reads from during a fenced block, in a project with a router."""

import contextlib
import re
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

import django.db
import pytest
from django.core.cache.backends.db import DatabaseCache
from django.core.management import call_command
from django.db import connections, models, router
from django.test import override_settings

from tenure._fenced import django_reads
from tenure.testing import ExplorationError, explore_pauses


class Router:
    """Reads come from `replica`, which is another database and so lags forever."""

    def __init__(self, primary, replica):
        self.primary = primary
        self.replica = replica

    def db_for_read(self, model, **hints):
        return self.replica

    def db_for_write(self, model, **hints):
        if model.__name__ == "Guarded":
            raise PermissionError("this model is read-only")
        return self.replica if model.__name__ == "Elsewhere" else self.primary


@pytest.fixture(scope="module")
def model(databases):
    def define(name, table):
        meta = type("Meta", (), {"app_label": "routed", "db_table": table})
        fields = {
            "name": models.CharField(primary_key=True, max_length=80),
            "total": models.IntegerField(),
        }
        return type(name, (models.Model,), {"__module__": __name__, "Meta": meta, **fields})

    tables = dict.fromkeys(["Counter", "Guarded", "Elsewhere"], "counters")
    tables.update(Report="reports", Qualified='"public"."counters"')
    return {name: define(name, table) for name, table in tables.items()}


@pytest.fixture(scope="module")
def entry_model(model):
    """Each row of `counters` is also an entry that belongs to its counter."""

    class Entry(models.Model):
        total = models.IntegerField(primary_key=True)
        counter = models.ForeignKey(model["Counter"], models.DO_NOTHING, db_column="name")

        class Meta:
            app_label = "routed"
            db_table = "counters"

    return Entry


@pytest.fixture(params=["postgres", "mysql", "sqlite"])
def primary(request, databases, name):
    databases[request.param].add_counter(name)
    yield databases[request.param]
    connections.close_all()


@pytest.fixture
def replica(databases, primary, name):
    replica = databases["mysql" if primary.server == "sqlite" else "sqlite"]
    replica.add_counter(name)
    with override_settings(DATABASE_ROUTERS=[Router(primary.alias, replica.alias)]):
        yield replica


@pytest.fixture
def block(memory, primary, replica, name):
    return lambda: memory.lock(name).fenced(connections[primary.alias])


def test_no_deposit_is_lost_to_a_replica(block, model, primary, replica, name):
    counters = model["Counter"].objects
    early = counters.get(name=name)
    for _ in range(5):
        with block():
            counter = counters.get(name=name)
            counter.total += 1
            counter.save()
    assert primary.total(name) == 5

    with block():
        early.refresh_from_db()
        assert (early.total, counters.using(replica.alias).get(name=name).total) == (5, 0)


def test_the_route_ends_with_the_block(block, model, primary, replica):
    routes = []

    def note_route():
        routes.append(router.db_for_read(model["Counter"]))

    with block():
        note_route()
        django.db.transaction.on_commit(note_route, primary.alias)
    with contextlib.suppress(KeyError), block():
        raise KeyError
    note_route()

    assert routes == [primary.alias, replica.alias, replica.alias]


def test_other_models_and_threads_keep_their_routes(block, model, primary, replica):
    with block(), ThreadPoolExecutor(1) as thread:
        assert thread.submit(router.db_for_read, model["Counter"]).result() == replica.alias
        assert router.db_for_read(model["Guarded"]) == replica.alias
        assert router.db_for_read(model["Elsewhere"]) == replica.alias


def test_a_table_that_only_the_other_database_has_is_read_there(
    block, model, primary, replica, name
):
    has_table = django_reads._has_table
    replica.sql("CREATE TABLE reports AS SELECT * FROM counters")
    try:
        with block(), mock.patch.object(django_reads, "_has_table", wraps=has_table) as search:
            for _ in range(3):
                assert model["Report"].objects.get(name=name).total == 0
            assert search.call_count == 1
            model["Counter"].objects.filter(name=name).update(total=1)
    finally:
        replica.sql("DROP TABLE reports")
    assert primary.total(name) == 1


@pytest.mark.parametrize("primary", ["postgres"], indirect=True)
def test_a_table_name_can_include_its_schema(block, model, primary):
    with block():
        assert router.db_for_read(model["Qualified"]) == primary.alias


def test_the_database_cache_keeps_its_route(block, primary, replica, name):
    for database in primary, replica:
        call_command("createcachetable", "cache", database=database.alias, verbosity=0)
    cache = DatabaseCache("cache", {})
    cache.set(name, "only on the primary")

    with block():
        assert cache.get(name) is None


def test_objects_from_inside_and_outside_the_block_can_be_related(block, model, entry_model, name):
    counters = model["Counter"].objects
    early = counters.get(name=name)
    with block():
        (entry,) = early.entry_set.all()
        entry.counter = early
        late = counters.get(name=name)
    assert [entry.counter for entry in late.entry_set.all()] == [late]


def test_other_relations_stay_refused(block, model, entry_model, name, monkeypatch):
    counters = model["Counter"].objects
    early, unrelated = counters.get(name=name), counters.get(name=name)
    unrelated._state.db = "pgbouncer"

    with block():
        entry = entry_model.objects.get(counter=name)
        with pytest.raises(ValueError, match="router prevents this relation"):
            entry.counter = unrelated

        monkeypatch.setattr(Router, "allow_relation", lambda *_: False, raising=False)
        with pytest.raises(ValueError, match="router prevents this relation"):
            entry.counter = early


def test_an_exploration_has_no_points_at_the_search_for_a_table(model, primary, replica, name):
    def read(store):
        with store.lock(name).fenced(connections[primary.alias]):
            model["Counter"].objects.get(name=name)

    verdicts = iter([True, False])
    with pytest.raises(ExplorationError, match="it returned False") as found:
        explore_pauses(
            setup=lambda: None,
            work=read,
            check=lambda *_: next(verdicts),
            database=connections[primary.alias],
            replay="3.9.unaware",
        )

    points = re.findall(r"B passes point \d+: (.*)", str(found.value))
    assert len(points) == 2
    assert all("total" in point for point in points)
