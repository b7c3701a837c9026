#include "copy/schema_table.hpp"

#include <nlohmann/json.hpp>

namespace moldau::copy {

void schema_table::apply(const record_view& record) {
  const std::string key(as_text(record.key.value_or(bytes_view())));
  versions_.erase(key);
  auto value = nlohmann::json::parse(as_text(record.value.value_or(bytes_view())), nullptr, false);
  if (!value.is_object() || !value["id"].is_number_integer() || !value["schema"].is_string()) return;
  const std::string subject = value["subject"].is_string() ? value["subject"].get<std::string>() : "";
  const std::string context = subject.starts_with(":.") ? subject.substr(0, subject.find(':', 1) + 1) : "";
  const nlohmann::json& references = value["references"];
  versions_[key] = {context + value["id"].dump(),
                    value["schema"].dump() + (references.empty() ? "" : references.dump())};
}

std::map<std::string, std::string> schema_table::definitions_by_id() const {
  std::map<std::string, std::string> out;
  for (const auto& [key, version] : versions_) out.insert(version);
  return out;
}

}  // namespace moldau::copy
