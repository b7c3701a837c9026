# ../time_zone.hpp. It is a library by itself because only connectors need it, and the first program doesn't.
moldau_library(time_zone DEPS values)
target_link_libraries(moldau_time_zone PRIVATE fmt::fmt)
