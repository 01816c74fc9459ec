"""The GIL, signals, exit, fork and greenlets."""

import ctypes

import pytest

import tenure
from support import TIMEOUT, eventually, is_free, output_of, script


def test_a_lease_is_renewed_while_another_thread_could_not_run(redis_store, name, caplog):
    caplog.set_level("DEBUG", "tenure")
    with redis_store.lock(name, ttl=12):
        # A function of a `PyDLL` keeps the GIL.
        ctypes.PyDLL(None).sleep(13)
        assert not is_free(redis_store, name)


@pytest.mark.parametrize(
    "wait", ["store.lock(name).acquire()", "asyncio.run(store.lock(name).acquire_async())"]
)
def test_ctrl_c_interrupts_a_wait_and_leaves_no_waiter(redis_url, name, wait):
    source = f"""
        signal.signal(signal.SIGINT, signal.default_int_handler)
        threading.Timer(0.2, os.kill, (os.getpid(), signal.SIGINT)).start()
        try:
            {wait}
        except KeyboardInterrupt:
            print("interrupted")
            input()
    """
    # In a fair queue, a waiter that was left behind would get the lock first.
    url = redis_url + "&queue=fair"
    lock = tenure.connect(url).lock(name, timeout=TIMEOUT)
    lease = lock.acquire()
    with script(source, url, name) as waiter:
        assert waiter.stdout.readline() == "interrupted\n"
        lease.release()
        assert lock.acquire().release()


@pytest.mark.parametrize(
    "end",
    [
        "work()",
        "work(); raise KeyboardInterrupt",
        "child = multiprocessing.get_context('fork').Process(target=work); child.start()",
    ],
    ids=["return", "ctrl-c", "multiprocessing"],
)
def test_an_exit_completes_a_release_that_has_begun(redis_client, redis_url, name, end):
    source = f"""
        import multiprocessing
        commands = open(os.dup(0))

        async def abandon_a_release():
            lease = await store.lock(name, ttl=3600).acquire_async()
            print("acquired")
            commands.readline()
            release = asyncio.create_task(lease.release_async())
            await asyncio.sleep(0)
            release.cancel()
            print("leaving")

        def work():
            asyncio.run(abandon_a_release())

        {end}
    """
    with script(source, redis_url, name) as process:
        assert process.stdout.readline() == "acquired\n"
        # A paused server drops the command of a client that disconnects.
        redis_client.client_pause(700, all=False)
        process.communicate("\n", TIMEOUT)
    eventually(lambda: not redis_client.exists(name))


@pytest.mark.parametrize("block", ["with", "async with"])
def test_the_lease_of_a_daemon_thread_is_left_to_lapse(redis_client, redis_url, name, block):
    source = f"""
        inside = threading.Event()

        async def work():
            {block} store.lock(name, ttl=3600, on_lost=print):
                inside.set()
                await asyncio.sleep(3600)

        threading.Thread(target=asyncio.run, args=(work(),), daemon=True).start()
        inside.wait()
        threading.Thread(target=store.lock(name).acquire, daemon=True).start()
    """
    assert output_of(source, redis_url, name) == []
    assert redis_client.exists(name)


def test_a_forked_child_leaves_the_parents_lease_alone_and_takes_its_own(address, name):
    source = """
        async def own_lock():
            async with store.lock(name + "-own") as own:
                print(own.held)

        asyncio.run(own_lock())
        try:
            with store.lock(name) as lease:
                if os.fork():
                    assert os.wait()[1] == 0
                    print(lease.held, store.lock(name).try_acquire())
                    asyncio.run(own_lock())
                else:
                    print(lease.held, store.lock(name).try_acquire())
                    asyncio.run(own_lock())
        except tenure.LeaseLost as error:
            print(error.reason)
    """
    child, parent = ["False", "None", "True", "forked"], ["True", "None", "True"]
    assert output_of(source, address, name) == ["True", *child, *parent]


def test_a_forked_child_does_not_wait_for_the_local_place_of_its_parents_permit(redis_url, name):
    source = """
        permits = store.semaphore(name, 1)
        held = permits.acquire()
        if os.fork():
            held.release()
            assert os.wait()[1] == 0
        else:
            with permits as permit:
                print(permit.held)
    """
    assert output_of(source, redis_url, name) == ["True"]


def test_a_forked_child_does_not_renew_the_lease_of_a_dead_parent(redis_store, redis_url, name):
    source = """
        lease = store.lock(name, ttl=12).acquire()
        if os.fork():
            os._exit(0)
        with store.lock(name + "-own"):
            print("running")
            input()
    """
    with script(source, redis_url, name) as process:
        assert process.stdout.readline() == "running\n"
        with redis_store.lock(name, timeout=TIMEOUT):
            assert not is_free(redis_store, name + "-own")


def test_a_forked_child_that_takes_no_lock_still_logs(redis_url, name):
    source = """
        import logging
        if os.fork():
            assert os.wait()[1] == 0
        else:
            logging.basicConfig(stream=sys.stdout)
            store.status(name)
    """
    assert "`colour`" in output_of(source, redis_url + "&colour=red", name)


def test_forks_while_other_threads_take_locks_and_log(redis_url, name):
    source = """
        import logging, multiprocessing
        logging.basicConfig(level="DEBUG", filename=os.devnull)
        lock = store.lock(name)

        async def churn():
            while True:
                async with store.lock(name + "-churn"):
                    pass

        def work(_):
            with lock as lease:
                return lease.token

        threading.Thread(target=asyncio.run, args=(churn(),), daemon=True).start()
        with multiprocessing.get_context("fork").Pool(3, maxtasksperchild=1) as pool:
            print(len(set(pool.map(work, range(9), chunksize=1))))
    """
    assert output_of(source, redis_url, name) == ["9"]


def test_greenlets_wait_without_blocking_each_other(redis_url, name):
    source = """
        def work():
            with store.lock(name) as lease:
                time.sleep(0.01)
                return lease.token

        def contend():
            print(len({job.get() for job in [gevent.spawn(work) for _ in range(5)]}))

        contend()
        child = os.fork()
        contend()
        if child:
            os.waitpid(child, 0)
    """
    prelude = "import gevent.monkey; gevent.monkey.patch_all()"
    assert "".join(output_of(source, redis_url, name, prelude)) == "555"


@pytest.mark.parametrize("event", ["on_lost", "on_stopping"])
def test_an_exit_after_a_loss_completes_the_callback(name, event):
    source = f"""
        import atexit, contextlib
        exiting = threading.Event()
        atexit.register(exiting.set)

        def stop_the_work():
            exiting.wait()
            time.sleep(0.1)
            print("stopped")

        lock = store.lock(name, at_most=0.2, {event}=stop_the_work)
        with contextlib.suppress(tenure.LeaseLost), lock as lease:
            while True:
                lease.check()
    """
    assert output_of(source, f"memory://{name}", name) == ["stopped"]
