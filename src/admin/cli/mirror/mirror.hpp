#pragma once

#include <string>
#include <vector>

#include "admin/cli/commands.hpp"
#include "moldau/client/consumer.hpp"
#include "moldau/client/producer.hpp"

/// The client properties of `moldau mirror`.
namespace moldau::cli::mirroring {

/// One cluster's client properties: the shared ones or its own file, and then its own properties.
[[nodiscard]] result<client::properties> properties_of_side(const context& in, const std::string& servers,
                                                            const std::string& own_file,
                                                            const std::vector<std::string>& own_properties);

/// The clients of a plain mirror.
struct mirror_options {
  /// Each side takes a consumer's properties. The source's fetches follow them.
  client::consumer_options source;
  client::consumer_options destination;
  client::producer_options producer;

  /// Errors: `errc::invalid_argument` with the mistakes of both sides.
  [[nodiscard]] static result<mirror_options> make(const context& in, const mirror_arguments& told);
};

}  // namespace moldau::cli::mirroring
