moldau_library(client_factory DEPS client real_world)
