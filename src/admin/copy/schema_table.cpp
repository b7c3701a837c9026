#include "admin/copy/schema_table.hpp"

#include <nlohmann/json.hpp>
#include <set>

namespace moldau::copy {

rt::task<result<description>> read_schemas(log_reader& registry, offset end) {
  description out{.parts = {part::schemas}};
  if (end == offset(0)) co_return out;
  // Each version's id and definition, by its record's key.
  std::map<std::string, std::pair<std::string, std::string>> versions;
  const auto apply = [&versions](const record_view& record) {
    const std::string key(as_text(record.key.value_or(bytes_view())));
    versions.erase(key);
    auto value = nlohmann::json::parse(as_text(record.value.value_or(bytes_view())), nullptr, false);
    if (!value.is_object() || !value["id"].is_number_integer() || !value["schema"].is_string()) return;
    const std::string subject = value["subject"].is_string() ? value["subject"].get<std::string>() : "";
    const std::string context = subject.starts_with(":.") ? subject.substr(0, subject.find(':', 1) + 1) : "";
    const nlohmann::json& references = value["references"];
    versions[key] = {context + value["id"].dump(),
                     value["schema"].dump() + (references.empty() ? "" : references.dump())};
  };
  MOLDAU_CO_TRY_ASSIGN(const offset start, co_await registry.find_start());
  MOLDAU_CO_TRY(co_await registry.scan(start, end, apply));
  // An id has several definitions if a mirror and a registry have both written to the topic.
  std::set<std::pair<std::string, std::string>> distinct;
  for (const auto& [key, version] : versions) distinct.insert(version);
  for (const auto& [id, definition] : distinct) out.schemas[id] += definition;
  co_return out;
}

}  // namespace moldau::copy
