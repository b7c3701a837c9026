#pragma once

#include "moldau/client/options.hpp"
#include "moldau/core/result.hpp"

namespace moldau::cli {

/// Gives a SASL client without credentials those of the section KafkaClient, in the JAAS file that KAFKA_OPTS names.
/// Errors: `invalid_argument`, if that file or section can't be used: the client might log in as another user.
[[nodiscard]] result<client::properties> with_jaas_login(client::properties given);

/// A login is written either as `sasl.jaas.config`, or as a user name and a password. If `typed` has a whole login in
/// one form, this removes the other form from `stored`.
void remove_replaced_login(client::properties& stored, const client::properties& typed);

}  // namespace moldau::cli
