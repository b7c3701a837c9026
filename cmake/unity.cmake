# Sources of one target are compiled in groups, because most of the time goes into the same headers and templates. A group
# holds neighbours in the order of their paths, which tend to use the same ones. The includes are relative, so that the
# compiler cache serves every checkout.
#
# Names in the anonymous namespaces of one target must therefore differ. The preset `debug` compiles each source by itself,
# and so finds one that forgets an include. It is also the quickest after a small edit.
option(MOLDAU_UNITY "Compile sources of a target in groups" OFF)
set(MOLDAU_GROUP_SIZE 32)

# Cold code is off the path of records: administration, settings, recovery, the tool. Optimising it for size is quicker.
set(MOLDAU_COLD_OPTIONS)
if(CMAKE_BUILD_TYPE STREQUAL Release AND PROJECT_IS_TOP_LEVEL)
  set(MOLDAU_COLD_OPTIONS -Os)
endif()

# moldau_grouped(out name SIZE n ALONE a.cpp b.cpp SOURCES ...): what to compile in place of SOURCES, up to SIZE of them in a
# file <name>_<group>.cpp. ALONE names those that stay by themselves, since they define what others define too.
function(moldau_grouped out name)
  cmake_parse_arguments(arg "" "SIZE" "ALONE;SOURCES" ${ARGN})
  set(compiled)
  set(members)
  foreach(source IN LISTS arg_SOURCES)
    get_filename_component(file ${source} NAME)
    get_filename_component(source ${source} ABSOLUTE)
    if(file IN_LIST arg_ALONE)
      list(APPEND compiled ${source})
    else()
      file(RELATIVE_PATH relative ${CMAKE_CURRENT_BINARY_DIR} ${source})
      list(APPEND members "#include \"${relative}\"\n")
    endif()
  endforeach()
  list(LENGTH members count)
  if(count GREATER 0)
    list(SORT members)
    math(EXPR groups "(${count} + ${arg_SIZE} - 1) / ${arg_SIZE}")
    foreach(group RANGE 1 ${groups})
      math(EXPR first "(${group} - 1) * ${count} / ${groups}")
      math(EXPR length "${group} * ${count} / ${groups} - ${first}")
      list(SUBLIST members ${first} ${length} text)
      list(JOIN text "" text)
      set(file ${CMAKE_CURRENT_BINARY_DIR}/${name}_${group}.cpp)
      file(CONFIGURE OUTPUT ${file} CONTENT "${text}" @ONLY)
      list(APPEND compiled ${file})
    endforeach()
  endif()
  set(${out} "${compiled}" PARENT_SCOPE)
endfunction()

# moldau_group_sources(target SIZE n ALONE a.cpp COLD pattern... HOT pattern...): groups the sources that the target has by
# now, where MOLDAU_UNITY is on. A source is cold if its path from this folder begins with a COLD pattern and with no HOT one.
function(moldau_group_sources target)
  cmake_parse_arguments(arg "" "SIZE" "ALONE;COLD;HOT" ${ARGN})
  if(NOT arg_SIZE)
    set(arg_SIZE ${MOLDAU_GROUP_SIZE})
  endif()
  list(JOIN arg_COLD "|" cold_pattern)
  list(JOIN arg_HOT "|" hot_pattern)
  get_target_property(sources ${target} SOURCES)
  set(hot)
  set(cold)
  foreach(source IN LISTS sources)
    get_filename_component(source ${source} ABSOLUTE)
    file(RELATIVE_PATH path ${CMAKE_CURRENT_SOURCE_DIR} ${source})
    if(arg_COLD AND path MATCHES "^(${cold_pattern})" AND NOT (arg_HOT AND path MATCHES "^(${hot_pattern})"))
      list(APPEND cold ${source})
    else()
      list(APPEND hot ${source})
    endif()
  endforeach()
  if(MOLDAU_UNITY)
    moldau_grouped(hot ${target} SIZE ${arg_SIZE} ALONE ${arg_ALONE} SOURCES ${hot})
    moldau_grouped(cold ${target}_cold SIZE ${arg_SIZE} ALONE ${arg_ALONE} SOURCES ${cold})
  endif()
  if(cold)
    set_source_files_properties(${cold} PROPERTIES COMPILE_OPTIONS "${MOLDAU_COLD_OPTIONS}")
  endif()
  set(compiled ${hot} ${cold})
  set_target_properties(${target} PROPERTIES SOURCES "${compiled}")
endfunction()

# moldau_link_hot_code_first(program library...): the linker keeps the first copy of each inline function and template.
# Hot code would otherwise call the cold code's slower copies.
function(moldau_link_hot_code_first target)
  if(MOLDAU_COLD_OPTIONS AND MOLDAU_UNITY)
    foreach(library IN LISTS ARGN)
      target_link_options(${target} PRIVATE $<FILTER:$<TARGET_OBJECTS:moldau_${library}>,EXCLUDE,_cold_>)
    endforeach()
  endif()
endfunction()
