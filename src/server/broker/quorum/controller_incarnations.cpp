#include "server/broker/quorum/controller_incarnations.hpp"

#include <algorithm>
#include <cstddef>
#include <cstdint>

#include "core/wire/metadata/register_controller_record.hpp"
#include "core/wire/reader.hpp"
#include "server/metadata/records.hpp"

namespace moldau::broker {
namespace {

/// Older processes are either in this node's own log, or never registered.
constexpr std::size_t controller_incarnations_max = 64;

}  // namespace

void controller_incarnations::load(std::string_view text) {
  while (!text.empty()) {
    const std::size_t end = std::min(text.find('\n'), text.size());
    if (const auto id = uuid::parse(text.substr(0, end))) listed_.push_back(*id);
    text.remove_prefix(std::min(end + 1, text.size()));
  }
  own_.insert(listed_.begin(), listed_.end());
}

std::string controller_incarnations::add_own(const uuid& incarnation) {
  own_.insert(incarnation);
  listed_.insert(listed_.begin(), incarnation);
  listed_.resize(std::min(listed_.size(), controller_incarnations_max));
  std::string text;
  for (const uuid& each : listed_) text += each.to_string() + "\n";
  return text;
}

bool controller_incarnations::observe(bytes_view record) {
  using registration = wire::metadata::register_controller_record;
  const auto head = metadata::take_record_head(record);
  if (!head || head->type != static_cast<std::uint32_t>(registration::type_id)) return true;
  wire::reader from(record);
  const auto registered = registration::decode(from, head->version);
  // The metadata loader reports malformed records.
  if (!registered) return true;
  registered_[registered->controller_id] = registered->incarnation_id;
  return registered->controller_id != self_ || !own_.insert(registered->incarnation_id).second;
}

uuid controller_incarnations::last_registered(broker_id controller) const {
  const auto found = registered_.find(controller);
  return found == registered_.end() ? uuid{} : found->second;
}

}  // namespace moldau::broker
