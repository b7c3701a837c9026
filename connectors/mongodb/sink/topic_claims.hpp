#pragma once

#include <string>

#include "mongodb/client/connection.hpp"

namespace moldau::connectors::mongodb {

/// Ids of the form "TOPIC#PARTITION#OFFSET" belong to the first topic that uses that name in a collection. This notes
/// `topic_id` as their owner unless they have one, and returns the owner's id. Tasks may call it at the same time.
[[nodiscard]] result<std::string> claim_topic_name(connection& server, const collection_id& target,
                                                   const std::string& topic, const std::string& topic_id);

}  // namespace moldau::connectors::mongodb
