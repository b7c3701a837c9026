#pragma once

#include <functional>
#include <map>
#include <string>
#include <vector>

#include "core/rt/task.hpp"
#include "moldau/core/result.hpp"

namespace moldau::broker {

class shard;
struct request;

/// By topic.
using creation_refusals = std::map<std::string, error, std::less<>>;

/// Makes topics that somebody asked for by name and that aren't there: the internal ones with the partitions and
/// replication that their properties say, all others with the broker's defaults. Returns when they can be used, or
/// can't be made: whoever asked looks into the image again.
///
/// The controller authorizes the client of `on_behalf_of`, or this node if that is null. `refusals`, unless it is
/// null, gets the errors of the topics that couldn't be created for that client.
rt::task<void> auto_create(shard& at, std::vector<std::string> names, const request* on_behalf_of = nullptr,
                           creation_refusals* refusals = nullptr);
/// The same for a topic that takes share groups' dead letters.
rt::task<void> auto_create_dead_letter_topic(shard& at, std::string name);

}  // namespace moldau::broker
