# Links the kit in the folder TENURE_KIT for one processor.
cmake_minimum_required(VERSION 3.19)
project(link C)

add_compile_options(-Wall -Wextra -Werror -pedantic)
add_subdirectory("${TENURE_KIT}" tenure)
add_executable(link main.c)
target_link_libraries(link PRIVATE tenure::lock)
target_link_options(link PRIVATE LINKER:--fatal-warnings)
