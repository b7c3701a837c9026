# `moldau demo` and `moldau up` from the build folder, as `./dev` runs them.
if(MOLDAU_SANITIZE)
  return()
endif()
moldau_test(demo.shop KIND demo PROGRAM NEEDS demo UNITTEST test_demo TIMEOUT 600)
moldau_test(demo.up KIND demo PROGRAM NEEDS connectors sql_engine moldau-view UNITTEST test_up)
