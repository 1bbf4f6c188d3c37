"""quorate.Client: each call is one request, which is repeated at the next node and done once."""
