#!/bin/sh
# `etcdctl lock`, which holds the lock as long as another command runs.

export ETCDCTL_API=3 ETCDCTL_ENDPOINTS="127.0.0.1:$1"
lock=$2 ttl=$3 patience=$4
busy=75
# It gives the command no standard input, so that takes etcdctl's own.
# shellcheck disable=SC2016
hold='echo held; cat </proc/$PPID/fd/0'

if [ "$patience" = wait ]; then
    exec etcdctl lock --ttl="$ttl" "$lock" -- sh -c "$hold"
fi

# It cannot but wait. If there is a second place in the queue, it is there because the first is another's.
etcdctl lock --ttl="$ttl" "$lock" -- sh -c "$hold" <&0 &
while kill -0 $! 2>/dev/null; do
    places=$(etcdctl get --prefix --keys-only "$lock/" | grep -c .)
    if [ "$places" -gt 1 ]; then
        kill -INT $!
        wait $!
        # Interrupted before it hears of its place, it leaves that behind for its ttl.
        etcdctl get --prefix --keys-only --sort-by=CREATE "$lock/" | grep . | tail -n +2 |
            while read -r place; do etcdctl del "$place" >/dev/null; done
        exit $busy
    fi
done
wait $!
