cmake_minimum_required(VERSION 3.13)
project(monitor C)
enable_testing()

find_package(PkgConfig REQUIRED)
pkg_check_modules(CLUSTER REQUIRED IMPORTED_TARGET quorate libvotequorum ncssdk)
add_executable(test_monitor test_monitor.c)
target_link_libraries(test_monitor PkgConfig::CLUSTER)
add_test(NAME callbacks COMMAND test_monitor ${CMAKE_CURRENT_SOURCE_DIR}/busy.toml)
