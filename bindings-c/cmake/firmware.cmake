# Builds Tenure's sans-IO library for a microcontroller, as the target tenure::tenure.
# Include it after project(), from a copy of Tenure's repository:
#
#     set(TENURE_RUST_TARGET thumbv7em-none-eabihf)
#     include(tenure/bindings-c/cmake/firmware.cmake)
#     set_property(TARGET app APPEND PROPERTY LINK_LIBRARIES tenure::tenure)
#     target_link_options(app PRIVATE LINKER:--gc-sections)
#
# Without --gc-sections, the firmware contains the whole library. The target does not add that
# option, because it also drops a vector table that the linker script does not KEEP.
# It defines only symbols that begin with tenure_, and takes memcmp, __aeabi_memcpy, 64-bit division
# and the like from your toolchain, such as newlib and libgcc.
# docs/guide/firmware-c.md has the details.

include_guard(GLOBAL)

function(_tenure_check_rust crate)
    if(NOT TENURE_RUST_TARGET)
        message(FATAL_ERROR "Tenure: set TENURE_RUST_TARGET to the Rust target of your processor, "
            "such as thumbv7em-none-eabihf.")
    endif()
    execute_process(COMMAND "${TENURE_CARGO}" --version WORKING_DIRECTORY "${crate}" RESULT_VARIABLE failed OUTPUT_QUIET)
    if(failed)
        message(FATAL_ERROR "Tenure: cargo was not found, or does not run. Install Rust (https://rustup.rs), "
            "or set TENURE_CARGO to the path of cargo.")
    endif()

    get_filename_component(bin "${TENURE_CARGO}" DIRECTORY)
    set(rustc rustc)
    if(DEFINED ENV{RUSTC})
        set(rustc "$ENV{RUSTC}")
    elseif(EXISTS "${bin}/rustc" OR EXISTS "${bin}/rustc.exe")
        set(rustc "${bin}/rustc")
    endif()
    execute_process(COMMAND "${rustc}" --print target-libdir --target "${TENURE_RUST_TARGET}"
        WORKING_DIRECTORY "${crate}" RESULT_VARIABLE failed ERROR_VARIABLE error
        OUTPUT_VARIABLE libraries OUTPUT_STRIP_TRAILING_WHITESPACE)
    if(failed)
        message(FATAL_ERROR "Tenure: ${rustc} cannot build for ${TENURE_RUST_TARGET} (${failed}).\n${error}")
    endif()
    if(NOT EXISTS "${libraries}" AND NOT DEFINED ENV{CARGO_UNSTABLE_BUILD_STD})
        message(FATAL_ERROR "Tenure: the Rust target is not installed. Run:\n"
            "  rustup target add ${TENURE_RUST_TARGET}")
    endif()
    set(rustc "${rustc}" PARENT_SCOPE)
endfunction()

function(_tenure_add_library)
    get_filename_component(crate "${CMAKE_CURRENT_LIST_DIR}" DIRECTORY)
    # An IDE often lacks the PATH of the shell.
    find_program(TENURE_CARGO cargo PATHS "$ENV{CARGO_HOME}" "$ENV{HOME}/.cargo" "$ENV{USERPROFILE}/.cargo"
        PATH_SUFFIXES bin NO_CMAKE_FIND_ROOT_PATH DOC "The cargo that builds Tenure")
    _tenure_check_rust("${crate}")

    # This runs in every build, because only cargo knows what is out of date.
    set(folder "${CMAKE_CURRENT_BINARY_DIR}/tenure-cargo")
    add_custom_target(tenure_cargo
        COMMAND "${CMAKE_COMMAND}" "-DCARGO=${TENURE_CARGO}" "-DRUSTC=${rustc}" "-DAR=${CMAKE_AR}"
            "-DRUST_TARGET=${TENURE_RUST_TARGET}" "-DFOLDER=${folder}" -P "${crate}/cmake/build-object.cmake"
        BYPRODUCTS "${folder}/tenure.o" WORKING_DIRECTORY "${crate}"
        COMMENT "Building Tenure for ${TENURE_RUST_TARGET}" USES_TERMINAL VERBATIM)

    add_library(tenure_firmware STATIC "${folder}/tenure.o")
    add_dependencies(tenure_firmware tenure_cargo)
    if(CMAKE_C_COMPILER_LOADED)
        set_target_properties(tenure_firmware PROPERTIES LINKER_LANGUAGE C)
    else()
        set_target_properties(tenure_firmware PROPERTIES LINKER_LANGUAGE CXX)
    endif()
    target_include_directories(tenure_firmware INTERFACE "${crate}/include")
    if(CMAKE_C_COMPILER_ID MATCHES "GNU" OR CMAKE_CXX_COMPILER_ID MATCHES "GNU")
        # Rust marks the stack as not executable, and GNU ld would warn that newlib does not.
        target_link_options(tenure_firmware INTERFACE LINKER:-z,noexecstack)
    endif()
    add_library(tenure::tenure ALIAS tenure_firmware)
endfunction()

_tenure_add_library()
