# Links an example to each target of the installed libraries, whose version is VERSION.
cmake_minimum_required(VERSION 3.19)
project(find_package_test C)

string(REGEX MATCH "^[0-9]+\\.[0-9]+" series "${VERSION}")
set(only_the_prefix NO_DEFAULT_PATH PATHS "${CMAKE_PREFIX_PATH}")
set(tenure_example ../../examples/redis.c)
set(tenure_client_example ../../client/examples/hold.c)

foreach(name tenure tenure_client)
    foreach(wrong 0.0.1 ${series}.999 999 "0.0.1...<${VERSION}" "0.0.1...0.0.2" "998...999")
        find_package(${name} ${wrong} QUIET ${only_the_prefix})
        if(${name}_FOUND)
            message(FATAL_ERROR "${name} ${VERSION} was accepted as ${wrong}")
        endif()
    endforeach()
    foreach(right "" 0.1 0.1.5 ${series} "${VERSION};EXACT" "0.0.1...${VERSION}" "0.0.1...<999")
        find_package(${name} ${right} REQUIRED)
    endforeach()

    foreach(target ${name} ${name}_static)
        add_executable(${target} ${${name}_example})
        target_link_libraries(${target} PRIVATE tenure::${target})
    endforeach()
endforeach()

# The example of docs/guide/install.md.
add_executable(app ${tenure_client_example})
find_package(tenure_client 0.1 REQUIRED)
target_link_libraries(app PRIVATE tenure::tenure_client)
