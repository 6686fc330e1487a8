package main

import "github.com/raftkv/raftkv/config"

// notesOn returns advice on choices that a valid configuration leaves to a default.
func notesOn(l *config.Loaded) []string {
	if l.Origin["redis.standalone"] != "" || l.Redis.Follower == "moved" {
		return nil
	}
	return []string{"redis.standalone is not set, so nodes report a Redis Cluster and followers report a replica. " +
		"Some clients that are given one address then fail, or use database 0 instead of the configured one. " +
		"Set it to true on all nodes to present each as a plain Redis server, or to false if your clients run in cluster mode " +
		"or read from Sentinel's replicas; see docs/high-availability.md"}
}
