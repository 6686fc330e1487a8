package bulk

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	"github.com/raftkv/raftkv/client"
)

func TestHedgePassesOverServersThatHangOrFail(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		winner, err := Hedge(t.Context(), 4, func(ctx context.Context, i int) (context.Context, error) {
			switch i {
			case 0:
				<-ctx.Done()
				return nil, ctx.Err()
			case 1:
				return nil, errors.New("refused")
			case 3:
				t.Error("a server was asked after another had answered")
			}
			return ctx, nil
		})
		if err != nil || winner.Err() != nil {
			t.Errorf("error %v, or the successful call was cancelled", err)
		}
	})
}

// A wrong password must not be retried because another node is down.
func TestHedgePrefersAnErrorReply(t *testing.T) {
	errs := []error{errors.New("refused"), &client.ReplyError{Text: "WRONGPASS"}, errors.New("refused")}
	if _, err := Hedge(t.Context(), len(errs), func(_ context.Context, i int) (int, error) { return 0, errs[i] }); err != errs[1] {
		t.Errorf("got %v", err)
	}
}
