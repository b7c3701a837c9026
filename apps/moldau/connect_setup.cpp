#include "connect_setup.hpp"

#include <dlfcn.h>
#include <fmt/format.h>

#include <algorithm>
#include <filesystem>
#include <system_error>
#include <utility>

#include "admin/cli/io/io.hpp"
#include "admin/cli/io/io_sources.hpp"
#include "admin/cli/jaas_login.hpp"
#include "connect/worker.hpp"
#include "core/config/users_file.hpp"
#include "core/values/zone_folder.hpp"  // for the plug-ins' time zones

namespace moldau::app {
namespace {

/// As in Kafka Connect, the section KafkaClient serves each of the worker's clients that has no credentials.
result<void> add_jaas_logins(connect::properties& to) {
  for (const std::string prefix : {"", "producer.", "consumer.", "admin."}) {
    // Only admin clients inherit the worker's own properties.
    connect::properties of_client = prefix == "admin." ? to : connect::properties();
    for (const auto& [name, text] : to) {
      if (name.starts_with(prefix)) of_client[name.substr(prefix.size())] = text;
    }
    if (of_client.contains("sasl.jaas.config")) continue;
    MOLDAU_TRY_ASSIGN(of_client, cli::with_jaas_login(std::move(of_client)));
    if (of_client.contains("sasl.jaas.config")) to[prefix + "sasl.jaas.config"] = of_client.at("sasl.jaas.config");
  }
  return {};
}

}  // namespace

connect::library_loader system_loader() {
  return {.list =
              [](const std::string& path) {
                std::vector<std::string> out;
                std::error_code failed;
                if (std::filesystem::is_regular_file(path, failed)) return std::vector{path};
                for (const auto& one : std::filesystem::directory_iterator(path, failed)) {
                  if (one.path().extension() == ".so") out.push_back(one.path().string());
                }
                std::ranges::sort(out);
                return out;
              },
          .open = [](const std::string& file) -> result<const connect::abi::library*> {
            void* const opened = ::dlopen(file.c_str(), RTLD_NOW | RTLD_LOCAL);
            if (opened == nullptr)
              return fail(errc::io_error, fmt::format("{} can't be loaded: {}", file, ::dlerror()));
            const auto function =
                reinterpret_cast<connect::abi::library_function>(::dlsym(opened, "moldau_connect_library"));
            if (function == nullptr) return fail(errc::io_error, fmt::format("{} isn't a plug-in for Connect", file));
            return function();
          }};
}

std::vector<std::string> stock_folders() {
  std::error_code failed;
  const std::filesystem::path program = std::filesystem::read_symlink("/proc/self/exe", failed);
  if (failed) return {};
  const std::filesystem::path around = program.parent_path().parent_path();
  return {(around / "lib/moldau/connectors").string(), (around / "lib/connectors").string(),
          (program.parent_path() / "connectors").string()};
}

result<connect::properties> resolve(const config::config_providers& by, const connect::properties& all) {
  connect::properties out;
  for (const auto& [name, text] : all) {
    if (config::config_providers::is_own_property(name)) {
      out.emplace(name, text);
      continue;
    }
    MOLDAU_TRY_ASSIGN(std::string resolved, by.resolve(text, config::config_providers::missing::stays));
    out.emplace(name, std::move(resolved));
  }
  return out;
}

result<connect::worker_config> load_worker(const cli::connect_arguments& told,
                                           std::shared_ptr<const config::config_providers>& providers) {
  connect::properties given;
  if (told.worker_file) {
    MOLDAU_TRY_ASSIGN(const std::string text, cli::io::read_file(*told.worker_file));
    MOLDAU_TRY_ASSIGN(given, connect::read_properties_file(*told.worker_file, text));
  }
  for (const auto& [name, text] : told.overrides) given.insert_or_assign(name, text);
  if (const auto extension = given.find("rest.extension.classes");
      extension != given.end() && !extension->second.empty()) {
    given.try_emplace("moldau.jaas.file", config::jaas_file_in_kafka_opts(cli::io::provider_sources()));
  }
  MOLDAU_TRY_ASSIGN(auto made, config::config_providers::make(given, cli::io::provider_sources()));
  providers = std::make_shared<const config::config_providers>(std::move(made));
  MOLDAU_TRY_ASSIGN(given, resolve(*providers, given));
  MOLDAU_TRY(add_jaas_logins(given));
  auto out = connect::worker_config::make(std::move(given), told.distributed);
  if (!out) {
    return fail(out.error().code, fmt::format("{}:\n{}", told.worker_file.value_or("the worker"), out.error().message));
  }
  return out;
}

}  // namespace moldau::app
