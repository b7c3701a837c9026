#include "core/wire/protocol/update_features_request.hpp"
#include "core/wire/protocol/update_features_response.hpp"
#include "server/broker/controller_call.hpp"
#include "server/broker/handlers.hpp"

namespace moldau::broker {

rt::task<answer> update_features(shard& at, request& what) {
  return serve_by_controller<wire::protocol::update_features_request>(at, what);
}

}  // namespace moldau::broker
