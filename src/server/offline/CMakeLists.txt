find_package(Python3 REQUIRED COMPONENTS Interpreter)
# How records of internal topics, and control records, are shown follows from their definitions.
set(descriptions ${CMAKE_BINARY_DIR}/generated/offline/describe_metadata.cpp
                 ${CMAKE_BINARY_DIR}/generated/offline/describe_coordinator.cpp
                 ${CMAKE_BINARY_DIR}/generated/offline/describe_control.cpp)
file(GLOB shown CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/schemas/metadata/*.schema
     ${CMAKE_SOURCE_DIR}/schemas/coordinator/*.schema ${CMAKE_SOURCE_DIR}/schemas/protocol/*_record.schema
     ${CMAKE_SOURCE_DIR}/schemas/protocol/leader_change_message.schema)
add_custom_command(
  OUTPUT ${descriptions}
  COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/describe.py --schemas ${CMAKE_SOURCE_DIR}/schemas
          --generator ${CMAKE_SOURCE_DIR}/tools/generate --out ${CMAKE_BINARY_DIR}/generated/offline
  DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/describe.py ${CMAKE_SOURCE_DIR}/tools/generate/schema.py ${shown}
  COMMENT "Generating descriptions of records"
  VERBATIM)
moldau_library(offline DEPS values storage metadata SOURCES ${descriptions} TEST_DEPS sim
               # Made by the build, which knows no other way to them.
               ALONE describe_metadata.cpp describe_coordinator.cpp describe_control.cpp COLD .)
