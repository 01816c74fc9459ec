package databases

import (
	"database/sql"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	example "tenure/examples/postgres"
)

func TestTheExamplesPayAndCharge(t *testing.T) {
	each(t, func(f *fixture) {
		db, err := sql.Open("postgres", postgresSource(f.address))
		f.ok(err)
		defer db.Close()
		f.execute("CREATE TABLE orders (id bigint, due bigint, paid bigint)")
		f.execute("INSERT INTO orders VALUES (7, 100, 0)")

		f.ok(example.Pay(f.ctx, f.store, db, 7))
		for _, step := range []struct {
			token  string
			status int
		}{{"3", http.StatusNoContent}, {"2", http.StatusConflict}, {"0", http.StatusBadRequest}, {"x", http.StatusBadRequest}} {
			request := httptest.NewRequest("POST", "/", strings.NewReader("order=7&amount=5&token="+step.token))
			request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
			response := httptest.NewRecorder()
			example.Charges(db)(response, request)
			f.require(response.Code == step.status, "token %s got the status %d", step.token, response.Code)
		}

		order := f.value("SELECT due || ' ' || paid FROM orders")
		f.require(order == "105 100", "the order has %s", order)
	}, postgres)
}

func TestTheExampleDeposits(t *testing.T) {
	each(t, func(f *fixture) {
		db, err := sql.Open("postgres", postgresSource(f.address))
		f.ok(err)
		defer db.Close()
		f.execute("CREATE TABLE accounts (id bigint, balance bigint)")
		f.execute("INSERT INTO accounts VALUES (7, 0)")

		f.ok(inParallel(4, func() error { return example.Deposit(f.ctx, db, 7, 5) })())
		balance := f.value("SELECT balance FROM accounts")
		f.require(balance == "20", "the balance is %s", balance)
	}, postgres)
}

func TestTheFunctionsInTheReadmeAreTheExamples(t *testing.T) {
	read := func(file string) string {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	var examples string
	for _, file := range []string{"deposit.go", "pay.go"} {
		examples += read("../examples/postgres/" + file)
	}

	functions := strings.Split(read("../README.md"), "```go\nfunc ")[1:]
	if len(functions) != 2 {
		t.Fatalf("the README has %d functions", len(functions))
	}
	for _, rest := range functions {
		if code, _, _ := strings.Cut(rest, "```"); !strings.Contains(examples, code) {
			t.Errorf("the examples lack func %s", code)
		}
	}
}
