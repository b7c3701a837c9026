#include "refusals.hpp"

#include <algorithm>
#include <initializer_list>
#include <nlohmann/json.hpp>
#include <string_view>

namespace moldau::connectors::search {

refusal refusal::of(const http_response& response) {
  refusal out{.status = response.status};
  const auto parsed = nlohmann::json::parse(response.body, nullptr, false);
  if (!parsed.is_object() || !parsed.contains("error")) return out;
  const nlohmann::json& why = parsed["error"];
  if (why.is_string()) out.reason = why.get<std::string>();
  if (why.contains("type") && why["type"].is_string()) out.type = why["type"].get<std::string>();
  if (why.contains("reason") && why["reason"].is_string()) out.reason = why["reason"].get<std::string>();
  return out;
}

refusal::kind refusal::classify() const {
  const auto is_one_of = [&](std::initializer_list<std::string_view> types) {
    return std::ranges::find(types, type) != types.end();
  };
  if (status == 408 || status == 429 || (status >= 502 && status <= 504)) return kind::transient;
  if (is_one_of({"cluster_block_exception", "index_create_block_exception", "index_closed_exception",
                 "node_closed_exception", "node_not_connected_exception", "node_disconnected_exception",
                 "shard_not_found_exception", "illegal_index_shard_state_exception"})) {
    return kind::transient;
  }
  // These have the status and types of bad documents, but are about the index.
  if (type == "illegal_argument_exception" && reason.starts_with("no write index is defined")) return kind::transient;
  if (type == "validation_exception" && reason.contains("shards open")) return kind::transient;
  if (type == "illegal_argument_exception" &&
      (reason.starts_with("only write ops with an op_type of create") || reason.starts_with("pipeline with id"))) {
    return kind::fatal;
  }
  if (is_one_of({"invalid_index_name_exception", "routing_missing_exception"})) return kind::fatal;
  if (status == 409) return kind::conflict;
  if (status == 401 || status == 403 || type == "index_not_found_exception") return kind::fatal;
  if (status != 400 && status != 413) return kind::unknown;
  const bool is_malformed =
      is_one_of({"mapper_parsing_exception", "document_parsing_exception", "strict_dynamic_mapping_exception",
                 "illegal_argument_exception", "action_request_validation_exception", "parsing_exception"});
  return is_malformed ? kind::malformed : kind::rejected;
}

std::optional<std::int64_t> refusal::current_version() const {
  constexpr std::string_view label = "current version [";
  // The reason begins with the document's id, which may hold any text.
  const std::size_t at = reason.rfind(label);
  if (at == std::string::npos) return std::nullopt;
  const std::string_view rest = std::string_view(reason).substr(at + label.size());
  return connect::detail::parse<std::int64_t>(rest.substr(0, rest.find(']')));
}

std::string refusal::text() const {
  return "status " + std::to_string(status) + (type.empty() ? "" : ", " + type) + (reason.empty() ? "" : ": " + reason);
}

std::unexpected<error> refusal::to_error(const std::string& action) const {
  const std::string message = action + ": " + text();
  return classify() == kind::transient ? connect::retriable(message) : connect::fatal(message);
}

}  // namespace moldau::connectors::search
