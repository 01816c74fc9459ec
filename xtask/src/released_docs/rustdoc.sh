#!/bin/sh
# rustdoc, for the crate `tenure-released-docs` alone. Cargo reuses the workspace's build only if
# every crate is selected, and would then run the documentation tests of them all.
case " $* " in
*" tenure_released_docs "*) exec rustdoc --cfg tenure_released_docs "$@" ;;
esac
