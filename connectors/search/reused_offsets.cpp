#include "reused_offsets.hpp"

#include <algorithm>

#include "json_member.hpp"
#include "refusals.hpp"

namespace moldau::connectors::search {
namespace {

using nlohmann::json;

/// Lower versions are the cluster's own, which count a document's writes.
constexpr std::int64_t lowest_time_version = 1'000'000'000;

result<json> request_json(const request_function& ask, const char* method, const std::string& path,
                          const std::string& body) {
  const result<http_response> response = ask(method, path, body);
  if (!response) return connect::fatal(response.error().message);
  if (response->status < 400) return json::parse(response->body, nullptr, false);
  const refusal why = refusal::of(*response);
  const bool is_transient = why.status >= 500 || why.classify() == refusal::kind::transient;
  return is_transient ? connect::retriable(why.text()) : connect::bad_data(why.text());
}

/// Returns one entry for each id.
result<json> get_documents(const request_function& ask, const std::string& index, const json& ids) {
  MOLDAU_TRY_ASSIGN(const json response,
                    request_json(ask, "POST", "/" + url_part(index) + "/_mget", json{{"ids", ids}}.dump()));
  json documents = member(response, "docs");
  if (!documents.is_array() || documents.size() != ids.size()) return connect::fatal("unexpected response to _mget");
  for (const json& one : documents) {
    const json why = member(one, "error");
    const json type = member(why, "type");
    if (why.is_null() || type == "index_not_found_exception") continue;
    // These errors have no status. Retry an unknown one, because its shard may hold the document.
    const bool is_permanent = type == "security_exception" || type == "illegal_argument_exception" ||
                              type == "routing_missing_exception" || type == "invalid_index_name_exception";
    const std::string text = type.dump() + ": " + member(why, "reason").dump();
    return is_permanent ? connect::bad_data(text) : connect::retriable(text);
  }
  return documents;
}

/// An alias with several indexes refuses reads by id. Only its write index can lose a document.
result<json> get_from_write_index(const request_function& ask, const std::string& name, const json& ids) {
  result<json> documents = get_documents(ask, name, ids);
  if (documents || documents.error().code != errc::invalid_record) return documents;
  const result<json> indexes = request_json(ask, "GET", "/" + url_part(name) + "/_alias", "");
  if (!indexes) return indexes.error().code == errc::invalid_record ? documents : indexes;
  for (const auto& one : indexes->items()) {
    if (member(member(member(one.value(), "aliases"), name), "is_write_index") == json(true)) {
      return get_documents(ask, one.key(), ids);
    }
  }
  return documents;
}

/// Other writers may have added fields, which an upsert keeps.
bool has_all_fields(const json& stored, const json& sent) {
  if (!stored.is_object() || !sent.is_object()) return stored == sent;
  return std::ranges::all_of(sent.get_ref<const json::object_t&>(), [&](const auto& field) {
    return has_all_fields(member(stored, field.first), field.second);
  });
}

bool is_own_document(const bulk_item& item, const json& stored, bool is_upsert) {
  if (const json version = member(stored, "_version"); version.is_number_integer() && version >= lowest_time_version) {
    return version_for_time(item.from->timestamp_ms) == version.get<std::int64_t>() / versions_per_ms * versions_per_ms;
  }
  const json source = member(stored, "_source");
  const json sent = json::parse(std::string_view(item.lines).substr(item.lines.find('\n')), nullptr, false);
  if (!source.is_object() || !sent.is_object()) return false;
  return is_upsert ? has_all_fields(source, member(sent, "doc")) : source == sent;
}

}  // namespace

result<std::vector<const bulk_item*>> find_reused_offsets(const request_function& ask, const std::string& index,
                                                          std::span<const bulk_item* const> items, bool are_upserts) {
  json ids = json::array();
  for (const bulk_item* item : items) ids.push_back(item->id);
  MOLDAU_TRY_ASSIGN(const json documents, get_from_write_index(ask, index, ids));
  std::vector<const bulk_item*> reused;
  for (std::size_t i = 0; i < items.size(); ++i) {
    if (member(documents[i], "found") == json(true) && !is_own_document(*items[i], documents[i], are_upserts)) {
      reused.push_back(items[i]);
    }
  }
  return reused;
}

}  // namespace moldau::connectors::search
