#pragma once

#include "moldau/client/options.hpp"
#include "moldau/core/result.hpp"

namespace moldau::cli {

/// Gives a SASL client without credentials those of the section KafkaClient, in the JAAS file that KAFKA_OPTS names.
/// Errors: `invalid_argument`, if that file or section can't be used: the client might log in as another user.
[[nodiscard]] result<client::properties> with_jaas_login(client::properties given);

}  // namespace moldau::cli
