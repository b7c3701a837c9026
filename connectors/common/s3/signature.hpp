#pragma once

#include <ctime>
#include <string>

#include "common/http/http_client.hpp"
#include "credentials.hpp"

namespace moldau::connectors::s3 {

/// Adds the headers of an AWS signature, version 4, to a request to the server at `base_url`. The target must come from
/// `url_path` and `url_query`, and the body must be one piece. It is hashed unless `x-amz-content-sha256` is set.
///
/// libcurl 7 can't do this for us: it sorts headers wrongly if one name begins with another, as those of encryption do.
void sign_request(http_request& request, const std::string& base_url, const credentials& by, const std::string& region,
                  std::time_t now, const std::string& service = "s3");

}  // namespace moldau::connectors::s3
