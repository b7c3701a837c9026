#include "admin/cli/io/io_sources.hpp"

#include <cstdlib>

#include "admin/cli/io/io.hpp"

namespace moldau::cli::io {

config::provider_sources provider_sources() {
  return {.environment = [](const std::string& name) -> std::optional<std::string> {
            const char* value = std::getenv(name.c_str());
            return value == nullptr ? std::nullopt : std::optional<std::string>(value);
          },
          .read_file = read_file};
}

}  // namespace moldau::cli::io
