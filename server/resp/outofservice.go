package resp

// allowedOutOfService reports whether a command may run as far as Config.OutOfService is concerned; cmd is nil
// if it is unknown. If not, it has answered. PING, HELLO and RAFT ID are refused, so that clients try another node.
func (c *conn) allowedOutOfService(cmd *row, name []byte) bool {
	err := c.srv.cfg.OutOfService()
	if err == nil {
		return true
	}
	if cmd != nil {
		switch cmd.FullName() {
		case "auth", "quit", "raft|status", "raft|view", "raft|members", "shutdown":
			return true
		}
	}
	c.newest = cmd
	c.rejected(name, "CLUSTERDOWN "+err.Error())
	return false
}

// CloseClients closes all current connections. The server still accepts new ones.
func (s *Server) CloseClients() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for c := range s.conns {
		c.kill()
	}
}
