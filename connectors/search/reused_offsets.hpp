#pragma once

#include <span>
#include <string>
#include <vector>

#include "documents.hpp"
#include "known_ids.hpp"

/// Protects documents whose ids are made of offsets, when a restored topic uses those offsets again.
namespace moldau::connectors::search {

/// Reads the items' ids in `index`, and returns the items whose id belongs to another record's document.
/// The timestamp in a document's version identifies its record. Without one, the content must match.
/// Errors: `errc::invalid_record` if the cluster refuses such reads; retriable if it can't serve them now; fatal if it
/// doesn't respond.
[[nodiscard]] result<std::vector<const bulk_item*>> find_reused_offsets(const request_function& ask,
                                                                        const std::string& index,
                                                                        std::span<const bulk_item* const> items,
                                                                        bool are_upserts);

}  // namespace moldau::connectors::search
