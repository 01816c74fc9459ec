# Firmware in C for QEMU's lm3s6965evb. `cargo xtask c firmware` builds and runs it.
cmake_minimum_required(VERSION 3.19)
set(CMAKE_TOOLCHAIN_FILE "${CMAKE_CURRENT_LIST_DIR}/cortex-m3.cmake")
project(firmware C)

foreach(program lock panic)
    add_executable(${program} ${program}.c board.c)
    target_compile_options(${program} PRIVATE -Os -Wall -Wextra -Werror)
    target_link_options(${program} PRIVATE -nostartfiles "-T${CMAKE_CURRENT_LIST_DIR}/board.ld"
        LINKER:--fatal-warnings)
endforeach()
set(TENURE_SOURCE ../..)

set(TENURE_RUST_TARGET thumbv7m-none-eabi CACHE STRING "The processor's Rust target")
include("${TENURE_SOURCE}/bindings-c/cmake/firmware.cmake")
target_link_libraries(lock PRIVATE tenure::tenure)
target_link_options(lock PRIVATE LINKER:--gc-sections)

target_link_libraries(panic PRIVATE tenure::tenure)
target_link_options(panic PRIVATE LINKER:--gc-sections)
