moldau_connector(view COLD .)
