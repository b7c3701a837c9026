#include <algorithm>
#include <array>
#include <bit>

#include "admin/cli/io/io_sources.hpp"
#include "admin/kafka_tools/output.hpp"
#include "admin/kafka_tools/tools.hpp"
#include "core/config/broker_config.hpp"
#include "core/config/text.hpp"
#include "core/security/sasl/scram_keys.hpp"
#include "server/metadata/format.hpp"
#include "server/metadata/scram.hpp"
#include "server/raft/snapshot.hpp"
#include "server/storage/file_names.hpp"
#include "server/storage/folder_scan.hpp"
#include "server/storage/meta_properties.hpp"

namespace moldau::kafka_tools {
namespace {

/// Its text never starts with a dash, which a command line would take for an option.
uuid new_uuid(const environment& system) {
  while (true) {
    const std::array parts{system.random(), system.random()};
    const uuid out(std::bit_cast<std::array<std::byte, 16>>(parts));
    if (!out.to_string().starts_with('-')) return out;
  }
}

/// Reads "SCRAM-SHA-256=[name=alice,password=secret]". Errors never show a value.
result<shared_bytes> scram_user_record(std::string_view text, const environment& system) {
  namespace sasl = security::sasl;
  const std::string_view name = text.substr(0, text.find('='));
  const auto mechanism = sasl::parse_mechanism(name);
  text.remove_prefix(name.size());
  if (!mechanism || !name.starts_with("SCRAM-") || !text.starts_with("=[") || !text.ends_with(']')) {
    return usage_error("write --add-scram as SCRAM-SHA-256=[name=USER,password=SECRET]");
  }
  property_map fields;
  for (const std::string& field : split(text.substr(2, text.size() - 3), ",")) {
    const std::size_t equals = field.find('=');
    if (equals == std::string::npos) return usage_error("the fields of --add-scram must be written name=value");
    std::string value = field.substr(equals + 1);
    if (value.size() >= 2 && value.starts_with('"') && value.ends_with('"')) value = value.substr(1, value.size() - 2);
    fields[field.substr(0, equals)] = value;
  }
  fields.emplace("iterations", "4096");
  if (fields.contains("salt") || fields.contains("saltedpassword")) return unsupported("a salt in --add-scram");
  if (fields["name"].empty() || fields["password"].empty() || fields.size() != 3) {
    return usage_error("--add-scram takes name, password and optionally iterations");
  }
  MOLDAU_TRY_ASSIGN(const auto iterations, parse_number<std::int32_t>(fields["iterations"], "iterations"));
  if (iterations < sasl::scram_iterations_min || iterations > sasl::scram_iterations_max) {
    return usage_error("the iterations of --add-scram must be from 4096 to 16384");
  }
  const std::string salt = new_uuid(system).to_string();
  const std::string salted = sasl::salt_password(*mechanism, fields["password"], salt, iterations);
  return metadata::scram_record(fields["name"], *mechanism,
                                sasl::make_credential(*mechanism, salted, salt, iterations));
}

result<config::broker_config> load_server_config(const arguments& given) {
  MOLDAU_TRY_ASSIGN(const std::string path, given.required("config"));
  MOLDAU_TRY_ASSIGN(const std::string text, cli::io::read_file(path));
  auto loaded = config::broker_config::load(text, {}, cli::io::provider_sources());
  if (!loaded.config) return usage_error(config::to_text(loaded.errors, path));
  return *std::move(loaded.config);
}

result<void> check_quorum_options(const arguments& given, const config::broker_config& config) {
  constexpr std::string_view choices = "standalone initial-controllers no-initial-controllers";
  if (!given.has(choices)) {
    if (!config.is_controller() || !config.quorum_voters().empty()) return {};
    return usage_error(
        "without controller.quorum.voters, a controller needs --standalone, --initial-controllers or "
        "--no-initial-controllers");
  }
  MOLDAU_TRY_ASSIGN(const std::string choice, given.one_of(choices));
  if (choice == "no-initial-controllers") return {};
  if (!config.is_controller()) return usage_error(fmt::format("--{} needs a node with the role controller", choice));
  if (config.quorum_voters().empty()) return {};
  return usage_error(fmt::format("--{} can't be used with controller.quorum.voters", choice));
}

/// Reads the entries ID@HOST:PORT:DIRECTORY of --initial-controllers. Empty without that option.
result<raft::voter_set> initial_controllers(const arguments& given, const config::broker_config& config) {
  raft::voter_set out;
  if (!given.has("initial-controllers")) return out;
  for (const std::string& entry : config::split_list(given.value("initial-controllers").value_or(""))) {
    const std::size_t colon = entry.rfind(':');
    const auto address = raft::voter_set::parse(entry.substr(0, colon), config.controller_listeners().front().listener);
    const auto directory = uuid::parse(entry.substr(colon + 1));
    if (!address || address->size() != 1 || !directory || *directory == uuid()) {
      return usage_error("write each of --initial-controllers as ID@HOST:PORT:DIRECTORY_ID");
    }
    raft::voter voter = *address->begin();
    if (out.find(voter.key.id) != nullptr) return usage_error("--initial-controllers names a node twice");
    voter.key.directory = *directory;
    voter.max_kraft_version = raft::max_kraft_version;
    out = out.with(std::move(voter));
  }
  if (out.find(config.node_id()) == nullptr) return usage_error("--initial-controllers must include this node");
  return out;
}

/// The files of a new metadata directory, apart from meta.properties.
result<std::vector<metadata::formatted_file>> metadata_files(const arguments& given,
                                                             const config::broker_config& config,
                                                             directory_id directory, const raft::voter_set& voters,
                                                             const environment& system) {
  metadata::format_options options{.node = config.node_id(),
                                   .directory = directory,
                                   .controller_endpoints = {},
                                   .standalone = given.has("standalone") || !voters.empty(),
                                   .now_ms = cli::io::wall_ms()};
  // The node updates its endpoints when it starts.
  for (const config::endpoint& one : config.advertised_controller_listeners()) {
    options.controller_endpoints.push_back({one.listener, one.host.empty() ? "localhost" : one.host, one.port});
  }
  std::vector<shared_bytes> records = metadata::default_bootstrap_records();
  for (const std::string& user : given.values("add-scram")) {
    MOLDAU_TRY_ASSIGN(records.emplace_back(), scram_user_record(user, system));
  }
  auto files = metadata::format_metadata_directory(options);
  for (metadata::formatted_file& file : files) {
    if (file.path == raft::bootstrap_file_name) {
      raft::snapshot_writer bootstrap({.id = raft::bootstrap_snapshot_id, .voters = std::nullopt}, options.now_ms);
      bootstrap.append(records);
      file.contents = bootstrap.finish();
    } else if (!voters.empty()) {
      raft::snapshot_writer quorum({.id = raft::bootstrap_snapshot_id,
                                    .last_contained_log_timestamp_ms = options.now_ms,
                                    .kraft_version = 1,
                                    .voters = voters},
                                   options.now_ms);
      file.contents = quorum.finish();
    }
  }
  return files;
}

result<void> write_durably(rt::file_system& files, const std::string& path, std::string_view content) {
  MOLDAU_TRY(storage::make_directory_durably(files, rt::parent_path(path)));
  return files.write_file_atomically(path, as_bytes(content));
}

/// Errors: the directory belongs to another cluster or node, or has lost its meta.properties.
result<bool> is_formatted(rt::file_system& files, const std::string& directory,
                          const storage::meta_properties& wanted) {
  if (!files.exists(directory)) return false;
  const std::string path = rt::join_path(directory, storage::names::meta_properties);
  if (files.exists(path)) {
    MOLDAU_TRY_ASSIGN(const auto content, files.read_file(path));
    MOLDAU_TRY_ASSIGN(const auto stored, storage::meta_properties::parse(as_text(content.view())));
    if (stored.cluster_id != wanted.cluster_id) {
      return usage_error(fmt::format("Invalid cluster.id in: {}. Expected {}, but read {}", path, wanted.cluster_id,
                                     stored.cluster_id));
    }
    if (stored.node_id && stored.node_id != wanted.node_id) return usage_error(directory + " belongs to another node");
    return true;
  }
  MOLDAU_TRY_ASSIGN(const auto entries, files.list(directory));
  for (const auto& entry : entries) {
    if (!entry.is_directory || !storage::parse_partition_directory_name(entry.name)) continue;
    // An interrupted format leaves only a snapshot.
    MOLDAU_TRY_ASSIGN(const auto inside, files.list(rt::join_path(directory, entry.name)));
    if (std::ranges::any_of(inside, [](const auto& file) { return file.name.ends_with(storage::names::log); })) {
      return usage_error(directory + " holds logs, but no meta.properties. Restore that file, or empty the directory");
    }
  }
  return false;
}

result<void> format_storage(const arguments& given, const environment& system) {
  MOLDAU_TRY_ASSIGN(const auto config, load_server_config(given));
  MOLDAU_TRY(check_quorum_options(given, config));
  MOLDAU_TRY_ASSIGN(const raft::voter_set voters, initial_controllers(given, config));
  storage::meta_properties meta;
  meta.node_id = config.node_id();
  MOLDAU_TRY_ASSIGN(meta.cluster_id, given.required("cluster-id"));
  if (meta.cluster_id.empty()) return usage_error("--cluster-id can't be empty");
  std::vector<std::string> directories = config.log_dirs();
  std::erase(directories, config.metadata_log_dir());
  directories.insert(directories.begin(), config.metadata_log_dir());
  std::size_t formatted = 0;
  for (const std::string& directory : directories) {
    MOLDAU_TRY_ASSIGN(const bool is_done, is_formatted(system.files, directory, meta));
    if (is_done && !given.has("ignore-formatted")) {
      return usage_error(
          fmt::format("Log directory {} is already formatted. Use --ignore-formatted to ignore this directory and "
                      "format the others.",
                      directory));
    }
    formatted += is_done ? 1 : 0;
  }
  // The node formats added directories at its start, where it can tell a new disk from lost metadata.
  if (formatted != 0) {
    print_out("{}\n", formatted == directories.size() ? "All of the log directories are already formatted."
                                                      : "The node formats the new directories when it starts.");
    return {};
  }
  for (const std::string& directory : directories) {
    const bool holds_metadata = directory == config.metadata_log_dir();
    const raft::voter* own = holds_metadata ? voters.find(config.node_id()) : nullptr;
    meta.directory_id = own != nullptr ? own->key.directory : new_uuid(system);
    if (holds_metadata) {
      MOLDAU_TRY_ASSIGN(const auto files, metadata_files(given, config, *meta.directory_id, voters, system));
      for (const metadata::formatted_file& file : files) {
        std::string content;
        for (const shared_bytes& piece : file.contents) content += as_text(piece.view());
        MOLDAU_TRY(write_durably(system.files, rt::join_path(directory, file.path), content));
      }
    }
    MOLDAU_TRY(write_durably(system.files, rt::join_path(directory, storage::names::meta_properties), meta.encode()));
    print_out("Formatting {} directory {} with metadata.version {}.\n", holds_metadata ? "metadata" : "data", directory,
              metadata::metadata_version_name(metadata::default_metadata_version));
  }
  return {};
}

result<void> run_storage(const arguments& given, const environment& system) {
  MOLDAU_TRY_ASSIGN(const std::string command, given.one_of("format random-uuid"));
  if (command == "format") return format_storage(given, system);
  print_out("{}\n", new_uuid(system).to_string());
  return {};
}

}  // namespace

const tool storage_tool{.name = "kafka-storage",
                        .options = {.flags = "ignore-formatted standalone no-initial-controllers",
                                    .single = "config cluster-id initial-controllers",
                                    .repeated = "add-scram",
                                    .commands = "format random-uuid"},
                        .run = run_storage};

}  // namespace moldau::kafka_tools
