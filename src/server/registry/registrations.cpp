#include "server/registry/registrations.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>
#include <vector>

namespace moldau::registry {
namespace {

/// The name of the record, or those of a Protobuf file's outer messages.
std::vector<std::string> record_names_of(const schema::parsed_schema& parsed) {
  std::vector<std::string> out{parsed.record_name()};
  for (std::uint64_t index = 1; parsed.type() == schema::format::protobuf; ++index) {
    // A payload begins with its message's path: the count and the indexes, as zigzag varints.
    std::string path(1, '\2');
    std::uint64_t rest = 2 * index;
    for (; rest >= 0x80; rest >>= 7U) path.push_back(static_cast<char>(rest | 0x80U));
    path.push_back(static_cast<char>(rest));
    std::string next = parsed.message_name(as_bytes(path));
    if (next.empty()) break;
    out.push_back(std::move(next));
  }
  return out;
}

}  // namespace

std::string explain_unregistered(const store& schemas, const registration_query& asked) {
  const store::version_list versions =
      asked.guid.empty() ? schemas.versions_with_id(asked.id) : schemas.versions_with_guid(asked.guid);
  if (versions.empty()) return "isn't in the schema registry";
  std::vector<std::string> subjects;
  bool has_nested_messages = false;
  if (asked.strategy == config::subject_strategy::topic_name) {
    subjects.push_back(fmt::format("{}-{}", asked.topic, asked.is_key ? "key" : "value"));
  } else {
    const auto parsed = schemas.parse(versions.front()->schema);
    if (!parsed) return "names a schema that can't be parsed: " + parsed.error().message;
    subjects = record_names_of(**parsed);
    if (subjects.front().empty()) return "names a schema without a record name, which the subject name strategy needs";
    has_nested_messages = (*parsed)->type() == schema::format::protobuf;
    if (asked.strategy == config::subject_strategy::topic_record_name) {
      for (std::string& subject : subjects) subject = fmt::format("{}-{}", asked.topic, subject);
    }
  }
  for (std::string& subject : subjects) subject = schemas.resolve_alias(subject);
  const stored_version* deleted = nullptr;
  for (const stored_version* version : versions) {
    const auto is_its_subject = [&](const std::string& subject) {
      return version->subject == subject || (has_nested_messages && version->subject.starts_with(subject + "."));
    };
    if (std::ranges::none_of(subjects, is_its_subject)) continue;
    if (!version->is_deleted) return {};
    deleted = version;
  }
  if (deleted != nullptr) return fmt::format("was deleted from the subject '{}'", deleted->subject);
  return fmt::format("isn't registered for the subject '{}'", subjects.front());
}

}  // namespace moldau::registry
