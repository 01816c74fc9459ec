# The build step of firmware.cmake: runs cargo, and updates FOLDER/tenure.o if the library changed.

cmake_minimum_required(VERSION 3.19)

# Make announces a job server without passing it on, and cargo would warn about that.
unset(ENV{MAKEFLAGS})
unset(ENV{MFLAGS})
set(ENV{RUSTC} "${RUSTC}")
execute_process(
    COMMAND "${CARGO}" rustc --package tenure-c --lib --locked --no-default-features --crate-type staticlib
        --profile firmware --target "${RUST_TARGET}" --target-dir "${FOLDER}"
    COMMAND_ERROR_IS_FATAL ANY)

# After LTO, one member of the archive is the whole library. The others define memset, sqrtf and the
# like, and would replace those of the program's C library.
set(archive "${FOLDER}/${RUST_TARGET}/firmware/libtenure_c.a")
execute_process(COMMAND "${AR}" t "${archive}" OUTPUT_VARIABLE members COMMAND_ERROR_IS_FATAL ANY)
string(REGEX MATCH "tenure_c[-.][^\r\n]*" member "${members}")
if(NOT member)
    message(FATAL_ERROR "Tenure: ${archive} has no object of tenure_c.")
endif()
execute_process(COMMAND "${AR}" x "${archive}" "${member}" WORKING_DIRECTORY "${FOLDER}" COMMAND_ERROR_IS_FATAL ANY)
execute_process(COMMAND "${CMAKE_COMMAND}" -E copy_if_different "${member}" tenure.o
    WORKING_DIRECTORY "${FOLDER}" COMMAND_ERROR_IS_FATAL ANY)
file(REMOVE "${FOLDER}/${member}")
