#pragma once

#include <functional>
#include <span>
#include <string>
#include <vector>

#include "common/http/http_client.hpp"
#include "documents.hpp"

/// Tells whether an id that the index already has belongs to the same record.
namespace moldau::connectors::search {

/// Sends a method, a path and a JSON body.
using request_function = std::function<result<http_response>(const char*, const std::string&, const std::string&)>;

/// For an index whose ids are made of offsets: stores the id of the record's topic in the `_meta` of its mapping, and
/// returns the name for its ids. Errors: `errc::invalid_record` if the cluster refuses that; fatal if the index has
/// documents and another topic's id.
[[nodiscard]] result<id_topic> claim_index(const request_function& ask, const bulk_item& item,
                                           const std::string& topic_id);

/// For a renamed topic without that note: keeps the routed name if the documents have it, as releases up to 0.6 wrote
/// them. If topics `may_be_merged`, the item's id must not hold another record.
[[nodiscard]] id_topic infer_id_topic(const request_function& ask, const bulk_item& item, bool may_be_merged);

/// A document that a data stream has refused because it has its id.
struct stream_conflict {
  const bulk_item* item = nullptr;
  std::string backing_index;
};

/// For each conflict, whether the stored document is from the same record.
[[nodiscard]] result<std::vector<bool>> find_repeated(const request_function& ask,
                                                      std::span<const stream_conflict> conflicts);

}  // namespace moldau::connectors::search
