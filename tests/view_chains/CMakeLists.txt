# Seeded chains of views in one process: the real loop, committer and store on a fake cluster.
add_executable(view_chains_tests seeded_chains_test.cpp)
target_link_libraries(view_chains_tests PRIVATE moldau_views_durable moldau_client_factory moldau_fake_broker_factory
                                                nlohmann_json::nlohmann_json GTest::gtest_main)
target_compile_options(view_chains_tests PRIVATE ${MOLDAU_COLD_OPTIONS})
moldau_test_code(view_chains_tests)
set(common KIND unit SLOW NEEDS sql_engine)
moldau_test(views.seeded_chains ${common} COMMAND view_chains_tests --gtest_brief=1)
if(NOT MOLDAU_SANITIZE)
  moldau_test(views.many_seeded_chains ${common} COMMAND view_chains_tests --gtest_brief=1
              ENVIRONMENT MOLDAU_VIEW_CHAINS=1000 TIMEOUT 3600)
endif()
