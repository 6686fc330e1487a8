package live

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"

	"github.com/raftkv/raftkv/node"
	"github.com/raftkv/raftkv/raft"
)

// The states of a Verdict, from best to worst.
const (
	Healthy     = "healthy"
	Warning     = "warning"     // all voters work, but something needs attention
	Degraded    = "degraded"    // a voter could not help to elect a leader or to commit
	Unavailable = "unavailable" // there is no leader, or no quorum
)

// Verdict sums a cluster up in one line.
type Verdict struct {
	State string `json:"state"`
	Text  string `json:"text"` // the failures that it survives, or the most urgent problem with its next step
}

// String returns the line.
func (v Verdict) String() string { return v.State + ": " + v.Text }

// Judge returns the verdict on the nodes and the advice of a view. It works on views of older releases too.
func Judge(v *View) Verdict {
	voters, up, leader := 0, 0, false
	var unfit []string
	for _, n := range v.Nodes {
		leader = leader || n.Silent == 0 && n.Role == "leader"
		if n.Learner {
			continue
		}
		if voters++; n.Silent == 0 {
			up++
		}
		if n.Silent > 0 || !n.Known || !n.fit() {
			unfit = append(unfit, n.Name)
		}
	}
	problem := ""
	if i := slices.IndexFunc(v.Advice, func(a Advice) bool { return a.Level != hint || slices.Contains(unfit, a.Node) }); i >= 0 {
		problem = v.Advice[i].Line()
	} else if len(unfit) > 0 {
		problem = unfit[0] + " is not ready; its /readyz says why."
	}
	switch spare := tolerance(voters, voters); {
	case !leader || tolerance(voters, up) < 0:
		return Verdict{Unavailable, problem}
	case len(unfit) > 0:
		return Verdict{Degraded, problem}
	case problem != "":
		return Verdict{Warning, problem}
	case voters == 1:
		return Verdict{Healthy, "a single voter, which survives no failure"}
	case spare == 0:
		return Verdict{Warning, "2 voters survive no failure: add a third."}
	case spare == 1:
		return Verdict{Healthy, "survives the loss of 1 node"}
	default:
		return Verdict{Healthy, fmt.Sprintf("survives the loss of %d nodes", spare)}
	}
}

// fit reports whether a voter in this state would help to elect a leader and to commit entries.
func (o *Own) fit() bool { return o.Ready && o.Fence == "" && !o.Full }

// tolerance returns how many of the fit voters may fail; it is negative without a quorum.
func tolerance(voters, fit int) int { return fit - (voters/2 + 1) }

// fitQuestion asks whether a node is fit. Unlike question, it does not make that node record its messages.
const fitQuestion = "fit?"

// Tolerance asks the voters, and returns how many more of them may fail, or -1 if too few are fit for a quorum.
func (l *Live) Tolerance(ctx context.Context) int {
	ctx, cancel := context.WithTimeout(ctx, patient)
	defer cancel()
	st := l.cfg.Status()
	voters := slices.DeleteFunc(slices.Clone(st.Members), func(m node.MemberStatus) bool { return m.Learner })
	var fit atomic.Int64
	var asking sync.WaitGroup
	for _, m := range voters {
		// Ends with ctx at the latest; awaited below.
		asking.Go(func() {
			isFit := func(id raft.NodeID) bool {
				answer := l.cfg.Ask(ctx, id, []byte(fitQuestion)) // an older release answers an error, or nothing
				return answer != nil && string(answer) != "false" || l.cfg.Older(id)
			}
			if m.ID == st.ID && ownState(st).fit() || m.ID != st.ID && l.is(isFit, m.ID) {
				fit.Add(1)
			}
		})
	}
	asking.Wait()
	return max(tolerance(len(voters), int(fit.Load())), -1)
}

func (l *Live) answerFit() []byte { return strconv.AppendBool(nil, ownState(l.cfg.Status()).fit()) }
