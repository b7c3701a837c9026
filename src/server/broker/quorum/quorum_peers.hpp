#pragma once

#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "server/broker/quorum/quorum_part.hpp"

namespace moldau::broker {

/// The other controllers: their addresses, the connections to them, and why they couldn't be reached.
class quorum_peers : private quorum_part {
 public:
  explicit quorum_peers(const quorum_part& shared) : quorum_part(shared) {}

  [[nodiscard]] peer::connection_options connection_options() const;
  [[nodiscard]] lazy_connection& connection_to(broker_id voter);
  /// Closes all connections, also those that are asked for later.
  void close();

  /// Of a controller's addresses, the one whose security protocol this node speaks. There must be at least one.
  [[nodiscard]] rt::endpoint address_of(const std::vector<raft::endpoint>& listeners) const;
  /// The configured addresses and those of the voters, without this node's.
  [[nodiscard]] std::vector<rt::endpoint> other_controllers() const;

  /// What kept this node from its leader last, by address.
  [[nodiscard]] const std::map<rt::endpoint, std::string>& troubles() const { return troubles_; }
  void note_trouble(const rt::endpoint& at, std::string why) { troubles_[at] = std::move(why); }
  void clear_trouble(const rt::endpoint& at) { troubles_.erase(at); }

 private:
  std::map<broker_id, std::unique_ptr<lazy_connection>> voters_;
  std::map<rt::endpoint, std::string> troubles_;
  bool is_closed_ = false;
};

}  // namespace moldau::broker
