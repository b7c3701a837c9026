#include "start_tiering.hpp"

#include <fmt/format.h>

#include <filesystem>

#include "server/tiering/service.hpp"
#include "store_threads.hpp"

namespace moldau::app {
namespace {

/// A log directory's cleanup would take the store's folders for stray partitions, and one disk would hold both tiers.
bool is_in_log_directory(std::string_view url, const config::broker_config& config) {
  if (url.starts_with("file://")) url.remove_prefix(std::string_view("file://").size());
  std::error_code ignored;
  const auto folder = std::filesystem::weakly_canonical(std::filesystem::absolute(url, ignored), ignored);
  return !url.starts_with("s3://") && std::ranges::any_of(config.log_dirs(), [&](const std::string& one) {
    const auto directory = std::filesystem::weakly_canonical(std::filesystem::absolute(one, ignored), ignored);
    const auto relative = folder.lexically_relative(directory);
    return !relative.empty() && *relative.begin() != "..";
  });
}

}  // namespace

result<remote_storage_maker> configure_tiering(rt::world& world, const config::broker_config& config) {
  if (!config.has_tiering() || !config.is_broker()) return remote_storage_maker();
  object_store::options chosen{.url = config.string("moldau.tiering.url"),
                               .settings = config.object_store_settings(),
                               .settings_prefix = config.string("remote.log.storage.manager.impl.prefix")};
  if (is_in_log_directory(chosen.url, config)) {
    return fail(errc::invalid_config, "moldau.tiering.url must not be inside log.dirs");
  }
  chosen.warn = [log = world.log().named("tiering")](const std::string& line) { log.warn("{}", line); };
  if (const auto checked = object_store::open(chosen); !checked) {
    return fail(errc::invalid_config, fmt::format("moldau.tiering.url: {}", checked.error().message));
  }
  // Each thread opens a client of its own, which would repeat the warnings.
  chosen.warn = [](const std::string&) {};
  const auto uploads = static_cast<unsigned>(config.int32("remote.log.manager.copier.thread.pool.size"));
  return tiering::make_service(make_store_threads(std::move(chosen),
                                                  static_cast<unsigned>(config.int32("remote.log.reader.threads")),
                                                  std::max(uploads, world.core_count()) + 2));
}

}  // namespace moldau::app
