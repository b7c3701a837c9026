#include "known_ids.hpp"

#include <nlohmann/json.hpp>
#include <optional>

#include "refusals.hpp"

namespace moldau::connectors::search {
namespace {

using nlohmann::json;

constexpr const char* topic_ids_key = "moldau_topic_ids";
/// Names the one renamed topic whose ids keep the routed name, because the index had such ids. It may be empty.
constexpr const char* routed_topic_key = "moldau_routed_topic";

/// Null if there is no such member.
json member(const json& object, const std::string& name) {
  return object.is_object() ? object.value(name, json()) : json();
}

std::unexpected<error> claim_error(const http_response& response, const std::string& index) {
  const refusal why = refusal::of(response);
  const std::string action = "Storing the topic's id in the mapping of " + index;
  return why.classify() == refusal::kind::transient ? why.to_error(action)
                                                    : connect::bad_data(action + ": " + why.text());
}

json sent_document(const bulk_item& item) {
  const json sent = json::parse(std::string_view(item.lines).substr(item.lines.find('\n')), nullptr, false);
  return sent.contains("doc_as_upsert") ? member(sent, "doc") : sent;
}

/// Nothing if they share no field but `@timestamp`. A pipeline or a transform may have added or removed the others.
std::optional<bool> are_shared_fields_equal(const json& sent, const json& stored) {
  std::optional<bool> out;
  for (const auto& field : sent.items()) {
    if (field.key() == "@timestamp" || !stored.contains(field.key())) continue;
    out = out.value_or(true) && stored[field.key()] == field.value();
  }
  return out;
}

bool is_same_record(const bulk_item& item, const json& stored) {
  const json sent = sent_document(item);
  if (stored == sent) return true;
  // An ingest pipeline may have changed other fields. With the offset in the id, the time identifies the record.
  const json time = member(sent, "@timestamp");
  const json stored_time = member(stored, "@timestamp");
  if (item.has_offset_in_id && !time.is_null() && time == stored_time) return true;
  // A pipeline that sets the time writes it as text. The fields that it has kept then decide.
  if (!stored_time.is_string() || (time.is_string() && !item.has_offset_in_id)) return false;
  return are_shared_fields_equal(sent, stored).value_or(false);
}

result<json> read_meta(const request_function& ask, const std::string& index) {
  MOLDAU_TRY_ASSIGN(const http_response known, ask("GET", "/" + url_part(index) + "/_mapping", ""));
  if (known.status >= 400) return claim_error(known, index);
  const json indexes = json::parse(known.body, nullptr, false);
  // Behind an alias with several indexes, old and new documents may well be in different ones.
  if (!indexes.is_object() || indexes.size() != 1) return connect::bad_data(index + " isn't one index");
  json meta = member(member(indexes.front(), "mappings"), "_meta");
  if (!member(meta, topic_ids_key).is_object()) meta[topic_ids_key] = json::object();
  return meta;
}

/// False if the cluster doesn't tell.
bool is_empty_index(const request_function& ask, const std::string& index) {
  static_cast<void>(ask("POST", "/" + url_part(index) + "/_refresh", ""));
  const auto response = ask("GET", "/" + url_part(index) + "/_count", "");
  const json counted = json::parse(response ? response->body : "", nullptr, false);
  return member(counted, "count") == 0 && member(member(counted, "_shards"), "failed") == 0;
}

/// Whether the record's topic is new to the index, and a transform has given its name to another topic's ids.
bool is_name_taken(const request_function& ask, const bulk_item& item, const json& meta) {
  const json& ids = meta[topic_ids_key];
  if (item.from->original_topic != item.index || ids.empty() || ids.contains(item.index)) return false;
  if (member(meta, routed_topic_key) == std::string()) return false;
  const auto found = ask("HEAD", "/" + url_part(item.index) + "/_doc/" + url_part(item.id), "");
  return found && found->status == 200;
}

}  // namespace

id_topic infer_id_topic(const request_function& ask, const bulk_item& item, bool may_be_merged) {
  const connect::record& one = *item.from;
  const std::string partition = "+" + std::to_string(one.partition.value_or(one.original_partition)) + "+";
  json nearby;
  // Transactions and filters leave gaps between the offsets.
  for (std::int64_t offset = one.offset - 20; offset <= one.offset; ++offset) {
    for (const auto& name : {one.topic, one.original_topic}) nearby += name + partition + std::to_string(offset);
  }
  // The partition's own documents decide, or else a sample of the index.
  for (const json& query : {json{{"query", {{"ids", {{"values", nearby}}}}}}, json{{"_source", false}}}) {
    const auto found = ask("POST", "/" + url_part(item.index) + "/_search?size=100", query.dump());
    if (found && found->status == 404) break;
    const json hits = member(member(json::parse(found ? found->body : "", nullptr, false), "hits"), "hits");
    if (!hits.is_array())
      return may_be_merged && !(found && found->status == 403) ? id_topic::original : id_topic::routed;
    bool has_routed_ids = false;
    for (const json& hit : hits) {
      const std::string id = hit.value("_id", "");
      const bool is_taken = may_be_merged && id == item.id && hit.contains("_source") &&
                            !are_shared_fields_equal(sent_document(item), hit["_source"]).value_or(false);
      if (is_taken || id.starts_with(one.original_topic + "+")) return id_topic::original;
      has_routed_ids |= id.starts_with(one.topic + "+");
    }
    if (has_routed_ids) return id_topic::routed;
  }
  return id_topic::original;
}

result<id_topic> claim_index(const request_function& ask, const bulk_item& item, const std::string& topic_id) {
  const connect::record& one = *item.from;
  const std::string& index = item.index;
  const std::string& topic = one.original_topic;
  MOLDAU_TRY_ASSIGN(json meta, read_meta(ask, index));
  const auto has_other_id = [&] { return meta[topic_ids_key].value(topic, json(topic_id)) != topic_id; };
  const auto needs_name = [&] { return one.topic != topic && !meta.contains(routed_topic_key); };
  bool is_empty = false;
  if (has_other_id() || needs_name()) {
    is_empty = is_empty_index(ask, index);
    // The documents may be from another task, which has claimed the index meanwhile.
    MOLDAU_TRY_ASSIGN(meta, read_meta(ask, index));
  }
  if ((has_other_id() && !is_empty) || is_name_taken(ask, item, meta)) {
    return connect::fatal("The index " + index + " has documents from another topic called " + topic +
                          ", as on another cluster or after a renaming transform. "
                          "Their ids are made of offsets, so new records would replace them. "
                          "Set use.autogenerated.ids=true; or stop the connector, delete the index, reset the "
                          "connector's offsets and resume it");
  }
  const json stored = meta;
  json& ids = meta[topic_ids_key];
  if (needs_name()) {
    const bool is_unused = is_empty || (ids.empty() && infer_id_topic(ask, item, false) == id_topic::original);
    meta[routed_topic_key] = is_unused ? "" : ids.empty() ? topic : ids.begin().key();
  }
  ids[topic] = topic_id;
  if (meta != stored) {
    // The request replaces all of `_meta`.
    const std::string body = json{{"_meta", meta}}.dump();
    MOLDAU_TRY_ASSIGN(const http_response made, ask("PUT", "/" + url_part(index) + "/_mapping", body));
    if (made.status >= 400) return claim_error(made, index);
  }
  return meta.value(routed_topic_key, json(topic)) == topic ? id_topic::routed : id_topic::original;
}

result<std::vector<bool>> find_repeated(const request_function& ask, std::span<const stream_conflict> conflicts) {
  json wanted = json::array();
  for (const stream_conflict& one : conflicts) wanted.push_back({{"_index", one.backing_index}, {"_id", one.item->id}});
  MOLDAU_TRY_ASSIGN(const http_response response, ask("POST", "/_mget", json{{"docs", std::move(wanted)}}.dump()));
  const std::string action =
      "Reading the documents whose ids the data stream already has (use.autogenerated.ids=true avoids that)";
  if (response.status >= 400) return refusal::of(response).to_error(action);
  const json documents = member(json::parse(response.body, nullptr, false), "docs");
  if (!documents.is_array() || documents.size() != conflicts.size()) {
    return connect::fatal(action + ": unexpected response " + response.body.substr(0, 200));
  }
  std::vector<bool> out;
  for (const json& one : documents) {
    if (one.contains("error")) return connect::fatal(action + ": " + one["error"].dump().substr(0, 500));
    out.push_back(is_same_record(*conflicts[out.size()].item, member(one, "_source")));
  }
  return out;
}

}  // namespace moldau::connectors::search
