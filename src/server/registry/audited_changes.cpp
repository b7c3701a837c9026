#include "server/registry/audited_changes.hpp"

#include "core/schema/definitions.hpp"
#include "core/security/audit/event.hpp"
#include "core/values/json.hpp"

namespace moldau::registry {
namespace {

std::optional<std::string> audited_config(const connect::value& config) {
  if (config.is_null()) return std::nullopt;
  std::string text = values::to_json(config);
  // Metadata lists its secret properties under this name.
  return text.contains("\"sensitive\"") ? std::string("[hidden]") : text;
}

}  // namespace

std::vector<audited_change> describe_changes(const store& before, const std::vector<log_record>& records) {
  std::vector<audited_change> out;
  for (const log_record& record : records) {
    const connect::value key = values::parse_json(record.key).value_or(connect::value());
    const connect::value json = values::parse_json(record.value.value_or("")).value_or(connect::value());
    const std::string_view type = key["keytype"].text();
    audited_change one{.action = std::string(type)};
    if (!key["subject"].is_null()) one.subject = key["subject"].text();
    if (type == "SCHEMA") {
      one.action = !record.value                             ? "delete_permanently"
                   : json["deleted"] == connect::value(true) ? "delete"
                                                             : "register";
      one.version = schema::read_count(key["version"]);
      const stored_version* old = before.find(one.subject.value_or(""), one.version.value_or(0), true);
      one.id = schema::read_count(json["id"]);
      if (!one.id && old != nullptr) one.id = old->id;
    } else if (type == "DELETE_SUBJECT") {
      one.action = "delete_subject";
      one.version = schema::read_count(json["version"]);
    } else if (type == "CONFIG") {
      one.action = "alter_config";
      one.value = audited_config(json);
      one.old_value = audited_config(before.config(one.subject));
    } else if (type == "MODE") {
      one.action = "alter_mode";
      if (record.value) one.value = json["mode"].text();
      one.old_value = before.mode(one.subject);
    }
    out.push_back(std::move(one));
  }
  return out;
}

void add_audited_changes(security::audit::json_line& line, const std::vector<audited_change>& changes) {
  line.open_array("changes");
  for (const audited_change& one : changes) {
    line.open_object({}).text("action", one.action).text("subject", one.subject);
    if (one.version) line.number("version", *one.version);
    if (one.id) line.number("id", *one.id);
    if (one.value) line.text("value", one.value);
    if (one.old_value) line.text("old_value", one.old_value);
    line.close();
  }
  line.close();
}

}  // namespace moldau::registry
