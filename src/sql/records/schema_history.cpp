#include "sql/records/schema_history.hpp"

#include <fmt/format.h>

#include <algorithm>

#include "core/values/json.hpp"

namespace moldau::records {
namespace {

constexpr std::size_t subject_versions_max = 100;

/// The client reports a refusal as an outage, but asking again wouldn't help.
bool is_registry_outage(const error& why) {
  return why.code == errc::network_exception && !why.message.contains("HTTP status 4");
}

/// A schema that isn't among the versions precedes those that were registered after it.
auto find_version_position(const std::vector<std::int32_t>& ids, std::int32_t id) {
  const auto same = std::ranges::find(ids, id);
  return same != ids.end() ? same : std::ranges::find_if(ids, [&](std::int32_t other) { return other > id; });
}

}  // namespace

result<void> schema_history::load_subject() {
  if (has_loaded_subject_) return {};
  const schema::registry_client& registry = schemas_.cache().registry();
  const auto listed = registry.request("GET", fmt::format("/subjects/{}/versions", subject_));
  if (!listed && is_registry_outage(listed.error())) return std::unexpected(listed.error());
  const connect::value numbers = values::parse_json(listed.value_or("[]")).value_or(connect::value());
  std::vector<std::int32_t> ids;
  for (const connect::value& number : numbers.items().last(std::min(numbers.items().size(), subject_versions_max))) {
    const auto version = registry.version_of(subject_, static_cast<std::int32_t>(number.integer()));
    if (!version && is_registry_outage(version.error())) return std::unexpected(version.error());
    if (!version) continue;
    std::erase(ids, version->id);
    ids.push_back(version->id);
  }
  for (const std::int32_t id : ids_) {
    if (const auto at = find_version_position(ids, id); at == ids.end() || *at != id) ids.insert(at, id);
  }
  ids_ = std::move(ids);
  has_loaded_subject_ = true;
  return {};
}

result<std::vector<std::int32_t>> schema_history::ids() {
  const std::scoped_lock lock(mutex_);
  MOLDAU_TRY(load_subject());
  return ids_;
}

std::vector<std::int32_t> schema_history::known_ids() {
  const std::scoped_lock lock(mutex_);
  return ids_;
}

result<other_versions> schema_history::find_others(const writer_schema& writer, const std::string& message) {
  const std::scoped_lock lock(mutex_);
  return describe_others(writer, message);
}

result<std::vector<std::string>> schema_history::find_record_names(std::int32_t id) {
  const std::scoped_lock lock(mutex_);
  MOLDAU_TRY_ASSIGN(const auto writer, schemas_.by_id(id));
  const auto own = writer->form() == form::avro ? writer->describe({}) : nullptr;
  std::vector<std::string> out;
  if (!own) return out;
  MOLDAU_TRY_ASSIGN(const other_versions others, describe_others(*writer, {}));
  const auto roots = find_root_types(*own, others);
  for (const auto* types : {&roots.older, &roots.newer}) {
    for (const schema::described_type* type : *types) out.emplace_back(type->shape.name());
  }
  return out;
}

result<other_versions> schema_history::describe_others(const writer_schema& writer, const std::string& message) {
  MOLDAU_TRY(load_subject());
  other_versions out;
  const auto own = find_version_position(ids_, writer.id());
  for (auto at = ids_.cbegin(); at != ids_.cend(); ++at) {
    if (*at == writer.id()) continue;
    const auto version = schemas_.by_id(*at);
    if (!version && is_registry_outage(version.error())) return std::unexpected(version.error());
    if (!version || (*version)->form() != writer.form()) continue;
    const auto [known, is_new] = descriptions_.try_emplace({*at, message});
    if (is_new) known->second = (*version)->describe(message);
    if (known->second) (at < own ? out.older : out.newer).push_back(known->second);
  }
  std::ranges::reverse(out.older);
  return out;
}

std::shared_ptr<schema_history> make_topic_history(const reader_options& of, std::string_view topic,
                                                   std::vector<std::int32_t> more_ids) {
  if (!of.registry) return nullptr;
  return std::make_shared<schema_history>(*of.registry, fmt::format("{}-{}", topic, of.is_key ? "key" : "value"),
                                          std::move(more_ids));
}

}  // namespace moldau::records
