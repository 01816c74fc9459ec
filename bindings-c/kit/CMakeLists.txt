# Tenure's C kit. After add_subdirectory(), link tenure::lock, and tenure::lock_socket for BSD sockets.
# For a device, first set TENURE_RUST_TARGET to the folder in lib for its processor.
cmake_minimum_required(VERSION 3.19)
project(tenure_kit C)

if(NOT TENURE_RUST_TARGET AND CMAKE_SYSTEM_NAME STREQUAL "Linux" AND CMAKE_SYSTEM_PROCESSOR STREQUAL "x86_64")
    set(TENURE_RUST_TARGET x86_64-unknown-linux-gnu)
endif()

set(objects "${CMAKE_CURRENT_LIST_DIR}/lib")
if(NOT IS_DIRECTORY "${objects}")
    message(FATAL_ERROR "Tenure: this is the kit's source, which has no objects. Use its release archive, "
        "which `cargo xtask dist c-kit` makes.")
endif()
if(NOT EXISTS "${objects}/${TENURE_RUST_TARGET}/tenure.o")
    file(GLOB targets RELATIVE "${objects}" "${objects}/*")
    list(JOIN targets ", " targets)
    message(FATAL_ERROR "Tenure: the kit has no object for the target '${TENURE_RUST_TARGET}'. "
        "Set TENURE_RUST_TARGET to one of: ${targets}.")
endif()

add_library(tenure_lock STATIC src/tenure_lock.c "${objects}/${TENURE_RUST_TARGET}/tenure.o")
target_include_directories(tenure_lock PUBLIC include)
target_compile_features(tenure_lock PRIVATE c_std_99)
if(CMAKE_C_COMPILER_ID STREQUAL "GNU")
    # Rust marks the stack as not executable, and GNU ld would warn that newlib does not.
    target_link_options(tenure_lock INTERFACE LINKER:-z,noexecstack)
endif()
add_library(tenure::lock ALIAS tenure_lock)

# It is built only if it is linked, because a device may have no sockets.
add_library(tenure_lock_socket STATIC EXCLUDE_FROM_ALL src/tenure_lock_socket.c)
target_link_libraries(tenure_lock_socket PUBLIC tenure_lock)
add_library(tenure::lock_socket ALIAS tenure_lock_socket)
