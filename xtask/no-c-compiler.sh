#!/bin/sh
# Stands in for the C compiler and the archiver in a type check for another system, which links
# nothing. It only creates their output files, empty.
previous=
for argument; do
    case "$previous $argument" in
    "-o "* | *" /"*.a) : >"$argument" ;;
    *" -Fo"*) : >"${argument#-Fo}" ;;
    *" -out:"*) : >"${argument#-out:}" ;;
    esac
    previous=$argument
done
