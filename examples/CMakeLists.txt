# Programs as users write them; each is run by a test.
add_subdirectory(simulated_service)

# The shop is a project of its own. Here it gets Streams from this build, and `moldau demo` runs it.
moldau_offer(streams topology_driver client_factory)
add_subdirectory(shop)
set_target_properties(shop-revenue PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/libexec/moldau)
set_target_properties(shop_test PROPERTIES EXCLUDE_FROM_ALL $<NOT:$<BOOL:${MOLDAU_TESTS}>>)
moldau_test(examples.shop PART streams KIND unit COMMAND shop_test TIMEOUT 60)

add_subdirectory(word_count_service)
set_target_properties(word-count-service PROPERTIES EXCLUDE_FROM_ALL $<NOT:$<BOOL:${MOLDAU_TESTS}>>)
moldau_test_code(shop_test word-count-service)

# A build has the folders of an installation, so that the demo finds its files in one way.
file(GLOB shop_settings CONFIGURE_DEPENDS shop/*.properties)
foreach(file IN LISTS shop_settings)
  get_filename_component(name ${file} NAME)
  configure_file(${file} ${PROJECT_BINARY_DIR}/share/moldau/examples/shop/${name} COPYONLY)
endforeach()
if(NOT MOLDAU_SANITIZE)
  install(TARGETS shop-revenue RUNTIME DESTINATION libexec/moldau COMPONENT program OPTIONAL)
endif()
