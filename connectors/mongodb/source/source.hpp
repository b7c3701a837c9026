#pragma once

#include "mongodb/bson/schema_inference.hpp"
#include "mongodb/source/source_config.hpp"

namespace moldau::connectors::mongodb {

/// MongoDB's MongoSourceConnector: its records and its offsets.
class mongo_source final : public capture_task {
 public:
  [[nodiscard]] static config_definition definition() { return source_definition(); }
  [[nodiscard]] static std::vector<config_mistake> check(const settings& with);
  [[nodiscard]] static bool supports_exactly_once(const settings& with);

  result<void> start(const settings& with, connect::source_context& context) override;

 private:
  result<std::optional<copy_plan>> plan_copy(const collection_id& which) override;
  result<void> add_copied(const collection_id& from, const bson_view& document, bool is_last,
                          std::vector<record>& into) override;
  result<void> add_event(const bson_view& event, std::vector<record>& into) override;
  void add_heartbeat(std::vector<record>& into) override;
  [[nodiscard]] value make_offset(const bson_view& event) const override;
  [[nodiscard]] std::string_view recopy_advice() const override;

  result<void> convert(const output_format& how, const bson_view& document, schema& type, value& content);
  result<void> handle_bad_event(const error& why, const bson_view& key, const bson_view& content,
                                const bson_view& event, std::vector<record>& into);

  source_options source_;
  schema_inference inference_{inference_style::mongodb};
  std::string heartbeat_token_;
};

}  // namespace moldau::connectors::mongodb
