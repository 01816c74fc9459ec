#!/bin/sh
# flock(1), which holds the lock as long as another command runs.

[ "$4" = wait ] || once='--nonblock --conflict-exit-code 75'
[ "$5" = read ] && shared=--shared
# shellcheck disable=SC2086
exec flock $once $shared "$1/$2" sh -c 'echo held; cat'
