//! The gRPC proxy for 5.x clients.
