# The loop that feeds a view's operators from topics. It keeps no state on disk, so the program can link it.
moldau_library(views_runner DEPS views SYSTEM nlohmann_json::nlohmann_json COLD definition layout_format stored_view)
