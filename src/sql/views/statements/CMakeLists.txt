# The statements that manage views through Connect's workers, for `moldau sql` and the console.
moldau_library(views_statements DEPS views_runner SYSTEM nlohmann_json::nlohmann_json COLD .)
target_link_libraries(moldau_views_statements PRIVATE moldau_connect moldau_operations)
