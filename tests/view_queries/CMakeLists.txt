# The planner and the operators of views, without a broker. The ad-hoc query over the same records judges each step.
file(GLOB sources CONFIGURE_DEPENDS *.cpp)
add_executable(view_queries_tests ${sources})
target_link_libraries(view_queries_tests PRIVATE moldau_views moldau_client_factory GTest::gmock GTest::gtest_main)
moldau_test_code(view_queries_tests)
moldau_group_sources(view_queries_tests)
set(common KIND unit SLOW NEEDS sql_engine)
# With sanitizers, a query takes about eight processor seconds, so that build runs only the first seeds.
if(MOLDAU_SANITIZE)
  moldau_test(views.queries ${common} COMMAND view_queries_tests --gtest_brief=1 ENVIRONMENT MOLDAU_VIEW_QUERIES=24)
else()
  moldau_test(views.queries ${common} COMMAND view_queries_tests --gtest_brief=1)
  moldau_test(views.many_queries ${common} COMMAND view_queries_tests --gtest_filter=SeededViews.Equal*
              ENVIRONMENT MOLDAU_VIEW_QUERIES=1000 TIMEOUT 3600)
endif()
