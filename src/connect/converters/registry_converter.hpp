#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "connect/converters/record_converter.hpp"
#include "sql/records/schema_resolver.hpp"

namespace moldau::connect {

/// The properties with which a converter reaches its registry.
[[nodiscard]] config_definition registry_connection_keys();
/// Ignores other properties than those.
[[nodiscard]] result<moldau::schema::registry_client> make_registry_client(const settings& with);

/// Confluent's AvroConverter, ProtobufConverter and JsonSchemaConverter, for any registry with its REST API.
///
/// Errors: `bad_data` for a record's own faults. `errc::network_exception` while the registry is unavailable, which the
/// task retries whatever its `errors.*` say.
class registry_converter : public record_converter {
 public:
  explicit registry_converter(moldau::schema::format type) : type_(type) {}

  [[nodiscard]] static config_definition definition_of(moldau::schema::format type);

  result<void> configure(const settings& with, bool is_key) override;
  result<std::optional<shared_bytes>> to_bytes(std::string_view topic, const schema& type, const value& in) override;
  result<typed_value> from_record(std::string_view topic, const record_view& record) override;

  /// For a preview: schemas that it would register get the id 0, and the registry stays as it is.
  void set_dry_run() { is_dry_run_ = true; }

 private:
  struct write_target {
    std::int32_t id = 0;
    std::shared_ptr<moldau::schema::parsed_schema> parsed;
  };
  struct cached_target {
    /// Keeps the address from being used for another schema.
    schema type;
    std::map<std::string, write_target, std::less<>> by_topic;
  };

  result<void> encode(std::string_view topic, const schema& type, const value& in);
  [[nodiscard]] result<void> check_format(std::int32_t id, const moldau::schema::parsed_schema& of) const;
  result<write_target> find_target(std::string_view topic, const schema& type);
  result<write_target> registered_target(std::int32_t id);
  [[nodiscard]] result<std::string> subject_for(std::string_view topic, const schema& type) const;

  const moldau::schema::format type_;
  moldau::schema::connect_options options_;
  /// The options for the records, which may allow more than those for their schema.
  moldau::schema::connect_options write_options_;
  bool is_key_ = false;
  bool subject_has_topic_ = true;
  bool subject_has_name_ = false;
  bool auto_registers_ = true;
  bool uses_latest_ = false;
  bool normalizes_ = false;
  bool keeps_names_ = false;
  bool keeps_compatible_ = false;
  bool is_dry_run_ = false;
  std::int32_t fixed_id_ = -1;
  std::optional<records::schema_resolver> schemas_;
  std::map<const abi::schema*, cached_target> targets_;
  /// By subject and text, for sources that make an equal schema for each record.
  std::map<std::pair<std::string, std::string>, write_target> targets_by_text_;
  std::string buffer_;
};

template <moldau::schema::format Type>
class registry_converter_of final : public registry_converter {
 public:
  registry_converter_of() : registry_converter(Type) {}
  [[nodiscard]] static config_definition definition() { return definition_of(Type); }
};

}  // namespace moldau::connect
