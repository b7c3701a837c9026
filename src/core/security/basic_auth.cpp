#include "core/security/basic_auth.hpp"

#include "core/values/base64.hpp"

namespace moldau::security {

http::name_value basic_authorization(std::string_view name_and_password) {
  return {"Authorization", "Basic " + values::to_base64(as_bytes(name_and_password))};
}

}  // namespace moldau::security
