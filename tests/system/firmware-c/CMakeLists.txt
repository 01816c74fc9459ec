# Firmware in C for QEMU's lm3s6965evb. `cargo xtask c firmware` builds and runs it.
cmake_minimum_required(VERSION 3.19)
set(CMAKE_TOOLCHAIN_FILE "${CMAKE_CURRENT_LIST_DIR}/cortex-m3.cmake")
project(firmware C)

add_compile_options(-Os -Wall -Wextra -Werror)
add_link_options(-nostartfiles "-T${CMAKE_CURRENT_LIST_DIR}/board.ld" LINKER:--fatal-warnings)

# `lock` uses the kit in the folder TENURE_KIT. `app`, which tests the panic hook, builds the whole
# library from source.
if(TENURE_KIT)
    add_executable(lock lock.c modem.c board.c)
    target_link_libraries(lock c) # The plain form, as in the Pico SDK.

    set(TENURE_RUST_TARGET thumbv7m-none-eabi)
    add_subdirectory("${TENURE_KIT}" tenure)
    set_property(TARGET lock APPEND PROPERTY LINK_LIBRARIES tenure::lock)
    target_link_options(lock PRIVATE LINKER:--gc-sections)
else()
    add_executable(app panic.c board.c)
    target_link_libraries(app PRIVATE c)
    set(TENURE_SOURCE ../../..)

    set(TENURE_RUST_TARGET thumbv7m-none-eabi CACHE STRING "The processor's Rust target")
    include("${TENURE_SOURCE}/bindings-c/cmake/firmware.cmake")
    set_property(TARGET app APPEND PROPERTY LINK_LIBRARIES tenure::tenure)
    target_link_options(app PRIVATE LINKER:--gc-sections)
endif()
