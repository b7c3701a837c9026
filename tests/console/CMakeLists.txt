# The console's pages in Debian's Chromium, against the optimised program. src/admin/console/tests covers the server.
if(MOLDAU_SANITIZE)
  return()
endif()
# Slow, because the first run downloads Playwright and TypeScript.
moldau_test(console.page_types KIND demo SLOW PYTHON console_tools.py SETUP console_tools)
moldau_test(console.browser KIND demo SLOW PROGRAM NEEDS demo sql_engine moldau-view PACKAGES test_browser test_databases
            REQUIRES console_tools
            UNITTEST test_cluster_pages test_record_pages test_connector_pages test_outages test_large_cluster test_modules
                     test_record_editing test_overview test_mirror_page test_sql_page test_current_results)
moldau_test(console.actions KIND demo SLOW PROGRAM NEEDS sql_engine PACKAGES test_browser REQUIRES console_tools
            UNITTEST test_actions test_logins)
moldau_test(console.integrations KIND demo SLOW PROGRAM NEEDS sql_engine moldau-view connectors PACKAGES test_browser
            REQUIRES console_tools UNITTEST test_spring test_offline_partitions test_connector_forms)
