#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "admin/cli/context.hpp"
#include "moldau/schema/registry_client.hpp"

/// `moldau schema`, and what `produce` and `consume` share with it.
namespace moldau::cli {

struct schema_arguments {
  std::optional<std::string> subject;
  /// A number, or "latest".
  std::optional<std::string> version;
  std::optional<std::int32_t> id;
  std::string file;
  /// "avro", "protobuf" or "json"; by default by the file's name.
  std::string type;
  /// name=subject:version
  std::vector<std::string> references;
  /// A compatibility level or a mode.
  std::optional<std::string> setting;
  bool reset = false;
  bool force = false;
  bool normalize = false;
  bool deleted = false;
  bool permanent = false;
};
int schema_list(const context& in, const schema_arguments& told);
int schema_get(const context& in, const schema_arguments& told);
int schema_register(const context& in, const schema_arguments& told);
int schema_check(const context& in, const schema_arguments& told);
int schema_delete(const context& in, const schema_arguments& told);
int schema_compatibility(const context& in, const schema_arguments& told);
int schema_mode(const context& in, const schema_arguments& told);

/// Starts a thread. Nothing if the command has no registry, as with a profile that names none.
[[nodiscard]] result<std::optional<schema::registry_client>> open_registry_if_set(const context& in);
/// The error for a command that needs a registry and has none.
[[nodiscard]] std::unexpected<error> missing_registry();
/// Starts a thread.
[[nodiscard]] result<schema::registry_client> open_registry(const context& in);
/// Reads a schema from a file, or from standard input for "-". Without `type`, the file's name must tell it.
[[nodiscard]] result<schema::definition> read_schema_file(const std::string& path, std::string_view type = {});
/// A registry's error, changed so that `report` gives no advice about brokers and exits with 1.
[[nodiscard]] std::unexpected<error> registry_failure(const error& why);

}  // namespace moldau::cli
