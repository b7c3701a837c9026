# data/time_zone.hpp. It is a library by itself because only connectors need it, and the first program doesn't.
find_package(date REQUIRED)
# date/ptz.h defines a function that isn't inline, so only one source may include it.
moldau_library(time_zone DEPS data ALONE time_zone.cpp)
target_link_libraries(moldau_time_zone PRIVATE fmt::fmt date::date)
