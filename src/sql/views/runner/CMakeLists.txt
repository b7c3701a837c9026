# The loop that feeds a view's operators from topics. It keeps no state on disk, so the program can link it.
moldau_library(views_runner DEPS config views SYSTEM nlohmann_json::nlohmann_json
               COLD copied_topics definition input_windows layout_format query_spelling replacement stored_view
                    wider_types)
